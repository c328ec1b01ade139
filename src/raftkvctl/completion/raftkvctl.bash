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

# Lists the first column of a command's output. $route holds the options that select the node.
__raftkvctl_listed() {
    # Without a user, there is no password prompt. awk drops the "Cluster ID, ..." line after the members, and
    # any word that compgen would expand.
    RAFTKV_USER='' raftkvctl "${route[@]}" --timeout=1 "$@" 2> /dev/null |
        awk 'NR > 1 && $2 !~ /,$/ && $1 ~ /^[[:alnum:]_.:@+-]+$/ { print $1 }'
}

_raftkvctl() {
    local line=() route=() positional=() offer=() glue='' word global options i

    # bash splits --option=host:port at "=" and ":"; put it together again.
    for word in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
        if [[ $word == [=:]* && ${#line[@]} -gt 0 ]]; then
            line[-1]+=$word glue=yes
        elif [ -n "$glue" ]; then
            line[-1]+=$word glue=
        else
            line+=("$word")
        fi
    done

    global=$(__raftkvctl_options)
    options=$global
    for ((i = 1; i < ${#line[@]}; i++)); do
        word=${line[i]}
        [ "$word" != -o ] || word=--output
        # The value of an option may be a word of its own.
        [[ $word == --* && $options == *"$word="* ]] && ((i + 1 < ${#line[@]})) && word+="=${line[++i]}"
        ((i + 1 < ${#line[@]})) || break
        case $word in
        --endpoints=* | --bus=* | --node=* | --config=* | --cluster=*) route+=("$word") ;;
        -*) ;;
        *)
            positional+=("$word")
            ((${#positional[@]} > 2)) || options=$global$'\n'$(__raftkvctl_options "${positional[@]}")
            ;;
        esac
    done

    case $word in
    --*=*)
        case $(grep -F -e "${word%%=*}=" <<< "$options") in
        *=FORMAT) offer=(-W 'table json') ;;
        *=BUS) offer=(-W 'system session') ;;
        *=PATH | *=FILE) offer=(-f) ;;
        *=DIR) offer=(-d) ;;
        --*cluster=NAME) offer=(-W "$(__raftkvctl_clusters)") ;;
        esac
        word=${word#*=}
        ;;
    -*) offer=(-W "$(grep -o '^[^=]*=\?' <<< "$options")") ;;
    *)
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
        archive | backup | check | import | 'backup-etcd '* | 'certificate '*) offer=(-f) ;;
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
