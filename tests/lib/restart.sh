# SPDX-License-Identifier: Apache-2.0
# restart.sh - what the tests of restarting a mount in place share. Sourced after sh/lib.sh.
#
#   mount_kind KIND      mounts $T/KIND: plain, writeback or guest on the test's cluster, or a private store. It survives
#                        any number of crashes
#   need_own_mounts      runs the test again in a mount namespace of its own
#   upgrade DIR          raftfs --restart
#   crash DIR [SIGNAL]   kills the serving process, and waits for the next one
#   under_load upgrade|crash COUNT KIND   does so to that mount while restart_load.py works there and on $T/second

# shellcheck shell=sh disable=SC2154 # lib.sh sets them

need_fuse
command -v python3 >/dev/null || skip "no python3"
unset RAFTFS_WRITEBACK RAFTFS_GUESTS # these tests choose for each mount
export PYTHONDONTWRITEBYTECODE=1 LC_ALL=C

need_own_mounts() {
    [ -z "${RAFTFS_OWN_MOUNTS:-}" ] || return 0
    unshare -m true 2>/dev/null || skip "no mount namespaces"
    RAFTFS_OWN_MOUNTS=1 sh "$top/tests/lib/own_mounts.sh" sh "$top/tests/sh/${0##*/}"
    exit
}

mount_kind() {
    set -- "$T/$1" -o "max_crashes=100000,log=$T/$1.log"
    case $1 in
    */private) embedded_mount "$@" && await_level store ;;
    */writeback) cluster_mount "$@" -o writeback ;;
    */guest) RAFTFS_GUESTS=guest cluster_mount "$@" ;;
    *) cluster_mount "$@" ;;
    esac || fail "mount $1"
}

restarts_are_logged() { [ "$(logged_restarts | wc -l)" -ge "$(expected_restarts)" ]; }
upgrade() {
    expect_restart
    raftfs --restart "$1" || fail "raftfs --restart $1"
}
# The restart is logged before the new process has its name. Until then server_pid gives the holder.
has_successor() (next=$(pgrep -n -x -P "$(mount_pid "$1")" raftfs-server) && [ "$next" != "$2" ] && restarts_are_logged)
crash() {
    expect_restart
    victim=$(server_pid "$1")
    kill "-${2:-KILL}" "$victim" && wait_for 60 has_successor "$1" "$victim" || fail "no restart of $1"
}

under_load() {
    say "$1 $2 times: $3 (replay: RAFTFS_SEED=$RAFTFS_SEED sh $0)"
    mount_kind "$3"
    second=$T/second
    [ "$3" != private ] || second=$T/private
    for _ in $(seq "$2"); do expect_restart; done
    python3 "$top/tests/lib/restart_load.py" "$1" "$2" "$(mount_pid "$T/$3")" "$T/$3" "$second" || fail "$1 of $3"
    unmount "$T/$3" || fail "unmount"
}
