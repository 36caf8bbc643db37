# SPDX-License-Identifier: Apache-2.0
# completion.sh - prints what bash offers for the last word of a command line. Source it after lib.sh.
# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets variables
command -v bash >/dev/null || skip "no bash"
offers() { # WORD..., as bash splits them
    bash -c '. "$0"; complete -p "$1" >/dev/null || exit
        compopt() { :; }; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _raftfs "$1"; printf "%s\n" "${COMPREPLY[@]}"' \
        "$top/cluster/install/completion.bash" "$@" | sort -u | xargs
}
