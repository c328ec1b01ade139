# shellcheck shell=bash
# bash completion for raftkvd. tests/unit/project/test_pages.py compares the options with those of --help.

_raftkvd() {
    local options='--config= --set= --temporary --bus= --check-config --check-restart --verify --restore= --until= --recover --salvage= --min-revision= --continue-revisions --access-control --replaces= --yes --version --help --help-config'
    local current=${COMP_WORDS[COMP_CWORD]} option=${COMP_WORDS[COMP_CWORD - 1]} file names=

    # bash makes "=" a word of its own.
    if [ "$current" = = ]; then
        current=
    elif [ "$option" = = ]; then
        option=${COMP_WORDS[COMP_CWORD - 2]}
    fi
    case $option:$current in
    --config:* | --restore:* | --salvage:*)
        compopt -o filenames
        mapfile -t COMPREPLY < <(compgen -f -- "$current")
        ;;
    --bus:*) mapfile -t COMPREPLY < <(compgen -W 'system session none' -- "$current") ;;
    --min-revision:* | --replaces:* | --set:* | --until:*) COMPREPLY=() ;;
    *:-*)
        mapfile -t COMPREPLY < <(compgen -W "$options" -- "$current")
        [[ ${COMPREPLY[0]} != *= ]] || compopt -o nospace
        ;;
    *)
        for file in /etc/raftkv/*.conf; do
            # compgen expands its words, so they must be valid names.
            [[ $file =~ /([[:alnum:]_.-]+)\.conf$ && $file != */client.conf ]] && names+=" ${BASH_REMATCH[1]}"
        done
        mapfile -t COMPREPLY < <(compgen -W "$names" -- "$current")
        ;;
    esac
}

complete -F _raftkvd raftkvd
