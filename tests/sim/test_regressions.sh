#!/bin/sh
# Runs each case of a list: options, a tab, what they had found. If RAFTKV_ROTATION is a number, it selects a quarter.
set -eu
simulator=$1
list=$2
rotation=${RAFTKV_ROTATION:-all}
line=0
count=0
failed=0
tab=$(printf '\t')
while IFS=$tab read -r options what; do
    case $options in
    '#'*) continue ;;
    esac
    line=$((line + 1))
    if [ "$rotation" != all ] && [ $(((line + rotation) % 4)) -ne 0 ]; then
        continue
    fi
    count=$((count + 1))
    # The options are several words.
    # shellcheck disable=SC2086
    if ! "$simulator" --quiet $options </dev/null; then
        echo "FAILED: raftkv-sim $options ($what)"
        failed=$((failed + 1))
    fi
done <"$list"
echo "$count cases, $failed failed"
[ "$count" -gt 0 ] && [ "$failed" -eq 0 ]
