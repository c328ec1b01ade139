#!/bin/sh
# A seed replays exactly: the hash over all logical events is the same in two runs, and another one
# for another seed. The trace, through which a seed is understood, changes nothing.
set -eu
simulator=$1
previous=none
if ! setarch -R true 2> /dev/null; then
    echo "skipped: needs to turn address randomization off"
    exit 77
fi
for seed in 1 2 3 4 5 6; do
    first=$("$simulator" --seed=$seed | tail -n 1)
    # What lies in memory otherwise must not matter.
    second=$(SOME_VARIABLE=$(seq 1 $((seed * 100))) "$simulator" --quiet --seed=$seed | tail -n 1)
    traced=$("$simulator" --trace --seed=$seed | tail -n 1)
    echo "seed $seed: $first, $second, traced $traced"
    case $first in
    "hash: "????????????????) ;;
    *) exit 1 ;;
    esac
    [ "$first" = "$second" ]
    [ "$first" = "$traced" ]
    [ "$first" != "$previous" ]
    previous=$first
done
