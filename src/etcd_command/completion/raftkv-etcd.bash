# shellcheck shell=bash
# bash completion for raftkv-etcd. It takes the flags and their choices from --help.

_raftkv_etcd() {
    local current=${COMP_WORDS[COMP_CWORD]} flag=${COMP_WORDS[COMP_CWORD - 1]} help words

    # bash makes "=" a word of its own.
    if [ "$current" = = ]; then
        current=
    elif [ "$flag" = = ]; then
        flag=${COMP_WORDS[COMP_CWORD - 2]}
    fi
    if [ "${COMP_WORDS[1]}" = snapshot ] && [ "$COMP_CWORD" -gt 1 ]; then
        help=$("${COMP_WORDS[0]}" snapshot --help 2> /dev/null)
    else
        help=$("${COMP_WORDS[0]}" --help 2> /dev/null)
    fi
    [ "${COMP_WORDS[2]}" != export ] || [ "$COMP_CWORD" -le 2 ] || flag='export' # all its arguments are files
    case $COMP_CWORD:$flag:$current in
    *:*:-*) words=$(sed -n 's/^  \(--[a-z0-9-]*=\?\).*/\1/p' <<< "$help") ;;
    1:*) words=snapshot ;;
    2:snapshot:*) words='status restore export' ;;
    *:--*-file:* | *:--*-dir:* | *:status:* | *:restore:* | *:export:*)
        compopt -o filenames
        mapfile -t COMPREPLY < <(compgen -f -- "$current")
        return
        ;;
    *) words=$(awk -F '[= ]+' -v flag="$flag" '$2 == flag && gsub(/\|/, " ", $3) { print $3 }' <<< "$help") ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
    [[ ${COMPREPLY[0]} != *= ]] || compopt -o nospace
}

complete -F _raftkv_etcd raftkv-etcd
