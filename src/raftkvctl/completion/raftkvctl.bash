# shellcheck shell=bash
# bash completion for raftkvctl. It takes the commands, their actions and the options from --help.

# Lists the global options, or those of a command or action, as --NAME or --NAME=PLACEHOLDER.
__raftkvctl_options() {
    raftkvctl "$@" --help 2> /dev/null | awk '/^  --/ { print $1 }'
}

# Lists the named clusters, except any word that compgen would expand.
__raftkvctl_clusters() {
    local file
    for file in ~/.config/raftkv/clusters/*/client.conf; do
        [[ ! $file =~ /([[:alnum:]][[:alnum:]_.-]*)/client\.conf$ ]] || echo "${BASH_REMATCH[1]}"
    done
}

# Lists the commands, or the actions of one.
__raftkvctl_verbs() {
    { (($#)) || raftkvctl help more; raftkvctl "$@" --help; } 2> /dev/null |
        awk 'NR == 1 && !/ (COMMAND \[|ACTION)/ || /^(Options|Examples):/ { exit } /^  [a-z]/ && !seen[$1]++ { print $1 }'
}

# Runs a command against the cluster, without any prompt and for less than a second. $route holds the options that
# select the node and the user.
__raftkvctl_ask() {
    timeout --foreground --signal=KILL 0.9 raftkvctl "${route[@]}" --no-ask-password "$@" < /dev/null 2> /dev/null
}

# Lists the first column of a command's output.
__raftkvctl_listed() {
    # awk drops the "Cluster ID, ..." line after the members, and any word that compgen would expand.
    __raftkvctl_ask "$@" | awk 'NR > 1 && $2 !~ /,$/ && $1 ~ /^[[:alnum:]_.:@+-]+$/ { print $1 }'
}

# Splits the line up to the cursor into $line, and removes the quotes without expanding anything. COMP_WORDS would
# not do: it keeps the quotes, and splits a word at "=", ":" and "@". $quote is the quote that is still open, and
# $escape a backslash that lacks its character.
__raftkvctl_split() {
    local rest=${COMP_LINE:0:COMP_POINT} word='' started='' part
    while [ -n "$rest" ]; do
        part=${rest%%[[:space:]\\\'\"]*}
        part=${part:-${rest:0:1}}
        rest=${rest:${#part}}
        if [ -n "$escape" ]; then
            [[ -z $quote || $part == [\\\"\$\`]* ]] || word+=$escape
            word+=$part escape=
        elif [[ $part == \\ && $quote != \' ]]; then
            escape=$part
        elif [[ $part == "$quote" ]]; then
            quote=
        elif [[ -z $quote && $part == [\'\"] ]]; then
            quote=$part
        elif [[ -z $quote && $part == [[:space:]] ]]; then
            [ -z "$started" ] || line+=("$word")
            word='' started=
            continue
        else
            word+=$part
        fi
        started=yes
    done
    line+=("$word")
}

# Offers the keys and folders of one level that start with $1. $2 is the end of the word as it was typed, which
# bash replaces. Each reply is that text and the quoted rest of a key, so no key is ever expanded.
__raftkvctl_keys() {
    local typed=$2 most=1000 listed keys=() key rest
    # After sudo, bash-completion passes the previous word or the "=" in place of an empty word.
    [[ ${COMP_LINE:0:COMP_POINT} == *"$typed" ]] || typed=${COMP_WORDS[COMP_CWORD]}
    [[ $typed != [=:] ]] || typed=
    typed=${typed%"$escape"}
    listed=$(__raftkvctl_ask list --stale --keys-only --depth=1 --limit=$((most + 1)) -- "$1") || return 0
    [ -z "$listed" ] || mapfile -t keys <<< "$listed"
    for key in "${keys[@]}"; do
        # Skip keys that are not text, and those that would be taken for an option or for a typed quote.
        [[ ${key//\\\\/} != *\\* && ($key != -* || -n $1) ]] || continue
        key=${key//\\\\/\\}
        rest=${key:${#1}}
        case $quote in
        \') [[ $rest != *\'* ]] || continue ;;
        \")
            [[ $rest != *[\"!]* ]] || continue
            rest=${rest//\\/\\\\} rest=${rest//\$/\\\$} rest=${rest//\`/\\\`}
            ;;
        *) [ -z "$rest" ] || printf -v rest %q "$rest" ;;
        esac
        COMPREPLY+=("$typed$rest")
    done
    # bash inserts what all replies have in common, which the keys beyond the limit may lack.
    ((${#keys[@]} <= most)) || COMPREPLY+=("$typed")
    [[ ${COMPREPLY[0]-} != */ ]] || compopt -o nospace
}

_raftkvctl() {
    local line=() route=() positional=() offer=() quote='' escape='' dashes='' word global options i

    COMPREPLY=()
    __raftkvctl_split
    global=$(__raftkvctl_options)
    options=$global
    for ((i = 1; i < ${#line[@]}; i++)); do
        word=${line[i]}
        [ "$word" != -o ] || word=--output
        # The value of an option may be a word of its own.
        [[ $word == --* && $options == *"$word="* ]] && ((i + 1 < ${#line[@]})) && word+="=${line[++i]/#\~\//$HOME/}"
        ((i + 1 < ${#line[@]})) || break
        case $word in
        --) dashes=yes ;;
        --output=*) ;;
        --*=*) [[ $'\n'$global != *$'\n'"${word%%=*}="* ]] || route+=("$word") ;;
        -*) ;;
        *)
            positional+=("$word")
            ((${#positional[@]} > 2)) || options=$global$'\n'$(__raftkvctl_options "${positional[@]}")
            ;;
        esac
    done

    case $dashes$word in
    --*=*)
        case $(grep -F -e "${word%%=*}=" <<< "$options") in
        *=FORMAT) offer=(-W 'table json') ;;
        *=BUS) offer=(-W 'system session') ;;
        *=PATH | *=FILE) offer=(-f) ;;
        *=DIR) offer=(-d) ;;
        --*cluster=NAME) offer=(-W "$(__raftkvctl_clusters)") ;;
        *=KEY | *=PREFIX)
            __raftkvctl_keys "${word#*=}" "${2-}"
            return
            ;;
        esac
        word=${word#*=}
        ;;
    -*) offer=(-W "$(grep -o '^[^=]*=\?' <<< "$options")") ;;
    *)
        case ${positional[0]-}:${#positional[@]}:$dashes in
        get:1:* | put:1:* | edit:1:* | delete:1:* | list:1:* | history:1:* | diff:1:* | revert:1:* | usage:1:* | \
            rollout:1:* | pull:1:* | push:2:* | watch:*:)
            __raftkvctl_keys "$word" "${2-}"
            return
            ;;
        esac
        word=${COMP_WORDS[COMP_CWORD]}
        case ${positional[*]} in
        '' | help) offer=(-W "$(__raftkvctl_verbs)") ;;
        members | 'member remove' | 'member list' | remove-server | demote-voter | transfer-leadership)
            offer=(-W "$(__raftkvctl_listed members)")
            ;;
        accept | reject) offer=(-W "$(__raftkvctl_listed members --pending)") ;;
        await | cancel) offer=(-W "$(__raftkvctl_listed operations)") ;;
        'invitation revoke') offer=(-W "$(__raftkvctl_listed invitation list)") ;;
        'certificate list') offer=(-W "$(__raftkvctl_listed user list)") ;;
        archive | backup | bug-report | check | import | 'backup-etcd '* | 'certificate '*) offer=(-f) ;;
        'backup '* | 'lock '* | 'elect '* | proxy | 'proxy '* | 'pull '*' '*) compopt -o default ;; # a command follows "--"
        push | 'pull '*) offer=(-d) ;;
        *' '*) ;;
        *) offer=(-W "$(__raftkvctl_verbs "${positional[0]}")") ;;
        esac
        ;;
    esac
    mapfile -t COMPREPLY < <(compgen "${offer[@]}" -- "$word")
    [[ ${offer[0]-} != -[fd] ]] || compopt -o filenames
    [[ ${COMPREPLY[0]-} != --*= ]] || compopt -o nospace
}
complete -F _raftkvctl raftkvctl
