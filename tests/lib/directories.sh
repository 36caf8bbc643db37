# SPDX-License-Identifier: Apache-2.0
# directories.sh - cheap machines, which differ only in what they have in $T/cluster. Sourced after sh/lib.sh.
#
#   at MACHINE COMMAND...     runs it with the directory $T/MACHINE in that place
#   send MACHINE ARGS...      raftfsctl bundle ARGS, and join there
#   start_at MACHINE K        node_start there
#   has_access MACHINE [NAME] can it write with NAME.conf, by default client.conf?
#   is_locked_out MACHINE [NAME]

# shellcheck shell=sh disable=SC2154,SC2016 # sh/lib.sh sets variables; another shell expands these
unshare --mount true 2>/dev/null || skip "run as root, for mount namespaces"
enter='mkdir -p "$0/$1" && mount --bind "$0/$1" "$0/cluster" && shift && exec "$@"'

at() { unshare --mount sh -c "$enter" "$T" "$@"; }
send() {
    receiver=$1
    shift
    ctl bundle "$@" >"$T/bundle" && at "$receiver" raftfsctl join --no-start <"$T/bundle" || fail "send $* to $receiver"
}
start_at() {
    unshare --mount sh -c "$enter" "$T" "$1" raftfsd -c "$T/cluster/n$2.conf" >>"$T/n$2.log" 2>&1 &
    eval "pid_$2=$!"
    nodes="$nodes $!"
    kill_at_end $!
}
has_access() { at "$1" raftfsctl -c "$T/cluster/${2:-client}.conf" put 7:key value; }
is_refused() { at "$1" raftfsctl -c "$T/cluster/${2:-client}.conf" --timeout 1 put 7:key value 2>&1 | grep revoked; }
is_locked_out() { wait_for 10 is_refused "$@"; }
keys_of() (cd "$T/$1" && echo ./*.key | sed 's|\./||g')
