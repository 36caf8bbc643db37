# SPDX-License-Identifier: Apache-2.0
# lock_holders.sh - clusters and mounts for the tests that use lock_holders.py. Sourced after sh/lib.sh.
#
#   one_node             starts a cluster, and mounts each of $kinds (RAFTFS_KINDS) and `second` with mount_kind
#   two_groups           the same with two shards. The group of the second has one node, $hanging, which has no other task
#   add_hidden           under root, adds to $kinds a mount in a PID namespace of its own, which sees no caller
#   run_cases ARGS...    runs the Python program on its input, with ARGS and then $kinds as its arguments

# shellcheck shell=sh disable=SC2154 # lib.sh sets them

. "$top/tests/lib/restart.sh"
kinds=${RAFTFS_KINDS:-plain writeback guest}

mount_kinds() {
    await_level cluster
    for kind in $kinds second; do mount_kind "$kind"; done
}
one_node() { cluster_start 1 && mount_kinds; }
two_groups() {
    raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 --shards 2 >init.log || fail "init"
    nodes_start 3
    mount_kinds
    touch guest.log
    hanging=$(majority_without guest.log | grep -vx "$(leader)" | head -n 1)
    ctl group create --gid 1 --members "n$(leader)" >moved && ctl --timeout 60 group join 1 >moved || fail "the first group"
    ctl group create --gid 2 --members "n$hanging" >moved && ctl --timeout 60 group join 2 >moved || fail "the second group"
    grep -q "1 shard: 1$" moved || fail "the second group has not got the second shard: $(cat moved)"
}
add_hidden() {
    unshare --pid --fork true 2>/dev/null || return 0
    mkdir hidden && mounts="$mounts $T/hidden" kinds="$kinds hidden"
    unshare --pid --fork raftfs -f -o conf="$T/cluster/client.conf" "$T/hidden" 2>hidden.log &
    wait_for 60 test -d hidden/.raftfs || fail "mount hidden"
}
run_cases() {
    cat >cases.py
    # shellcheck disable=SC2086 # a list
    PYTHONPATH=$top/tests/lib python3 "$T/cases.py" "$@" $kinds
}
