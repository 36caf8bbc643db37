# SPDX-License-Identifier: Apache-2.0
# bash completion of raftfs, raftfs-run, raftfsd and raftfsctl. Commands and options come from their --help, so
# this file need not follow them.
# shellcheck disable=SC2207 # words without blanks

_raftfs_options() { # COMMAND...: its long options
    "$@" --help 2>/dev/null | sed -n 's/^ *\(-[a-zA-Z], \)\?\(--[a-z-]*\)\(=\?\).*/\2\3/p'
}

_raftfsctl_commands() {
    raftfsctl --help 2>/dev/null | sed -n '/^Commands:/,/^$/s/^  \([a-z]*\) .*/\1/p'
}

# Prints the literal words among the alternatives at the start of each line, as in "[auto|manual] ...".
_raftfs_literals() {
    sed 's/ | /|/g; s/ .*//; s/[][]//g' | tr '|' '\n' | LC_ALL=C grep -x '[a-z][a-z-]*'
}

# They stand in the usage, "dump wal|state DIR", or begin a line below, "node add nID=...".
_raftfsctl_verbs() { # COMMAND
    raftfsctl "$1" --help 2>/dev/null |
        sed -n "s/^  raftfsctl $1 \[OPTION[^]]*\] \(.*\) - .*/\1/p; s/^$1 //p" | _raftfs_literals
}

_raftfsctl_values() { # SETTING
    raftfsctl set --help 2>/dev/null | awk -v key="$1" '$1 == "set" && $2 == key { print $3 "|default" }' | _raftfs_literals
}

# --timeout would not limit a slow name server.
_raftfsctl_nodes() { # CONF, or nothing for the default
    timeout --foreground -s KILL 2 raftfsctl ${1:+-c "${1/#\~\//$HOME/}"} node list </dev/null 2>/dev/null |
        sed -n 's/^\(n[0-9]\+\) .*/\1/p'
}

_raftfsctl() {
    local i words=() all='' conf=''
    for ((i = 1; i < COMP_CWORD; i++)); do
        case ${COMP_WORDS[i]} in
        -c | --conf)
            [[ ${COMP_WORDS[++i]} != = ]] || ((i++))
            conf=${COMP_WORDS[i]}
            ;;
        -g | --group | --timeout) [[ ${COMP_WORDS[i + 1]} == = ]] || ((i++)) ;;
        =) ((i++)) ;; # bash splits --conf=FILE into three words
        -*) ;;
        *) words+=("${COMP_WORDS[i]}") ;;
        esac
    done
    [[ $i == "$COMP_CWORD" && ${words[0]} != *[!a-z]* ]] || return
    case $cur:${#words[@]}:${words[0]} in
    -*) all=$(_raftfs_options raftfsctl "${words[@]:0:2}") ;;
    *:0: | *:1:help) all=$(_raftfsctl_commands) ;;
    *:1:*) all=$(_raftfsctl_verbs "${words[0]}") ;;
    *:2:set) all=$(_raftfsctl_values "${words[1]}") ;;
    *:node | *:leader)
        case ${words[1]}:${#words[@]} in
        remove:* | address:2 | drain:2 | move:2 | promote:2 | replace:2 | resume:2) all=$(_raftfsctl_nodes "$conf") ;;
        esac
        ;;
    esac
    COMPREPLY=($(compgen -W "$all" -- "$cur"))
}

# Its own, and then those of mount(8) and libfuse, which --help does not list.
_raftfs_mount_options() {
    raftfs --help 2>/dev/null | sed -n 's/^  -o \([^ ]*\).*/\1/p' | tr ',' '\n' | LC_ALL=C grep -o '^[a-z_]\+=\?'
    echo acl allow_other allow_root async auto_unmount context= debug defcontext= dev dirsync exec fscontext= fsname= \
        max_read= noatime nodev noexec nosuid nosymfollow remount ro rootcontext= rw suid sync user_xattr \
        _netdev nofail x-systemd.automount
}

_raftfs_mount() {
    local i=$COMP_CWORD
    while [[ $cur == *,* && ${COMP_WORDS[i - 1]} == [=:] ]] && ((i > 2)); do ((i -= 2)); done
    if [[ ${COMP_WORDS[i - 1]} == -o ]]; then
        COMPREPLY=($(compgen -P "${cur%"${cur##*,}"}" -W "$(_raftfs_mount_options)" -- "${cur##*,}"))
        compopt -o nospace
    elif [[ $cur == -* ]]; then
        COMPREPLY=($(compgen -W "$(_raftfs_options raftfs)" -- "$cur"))
    fi
}

_raftfs() {
    local cur=${COMP_WORDS[COMP_CWORD]}
    COMPREPLY=()
    case ${1##*/} in
    raftfs) _raftfs_mount ;;
    raftfsctl) _raftfsctl ;;
    *) [[ $cur != -* ]] || COMPREPLY=($(compgen -W "$(_raftfs_options "$1")" -- "$cur")) ;;
    esac
    [[ ${COMPREPLY[0]} != *= ]] || compopt -o nospace
}

# Without an answer of ours, names of files.
complete -o default -F _raftfs raftfs raftfs-run raftfsd raftfsctl
