#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# A guest loses its locks at a drain, and its node says so beforehand, while the node runs 0.7.0, while the level is held, and if
# the guest runs 0.7.0. Its other open files go on.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/desk.sh"
need_release abe2c656

PATH=$released
cluster_start 3
await_level cluster
ctl cert add guest --subtree / >/dev/null || fail "cert add"
mount_with "$T/old" -o "conf=$T/cluster/guest.conf,log=$T/old.log" || fail "mount the old guest"
PATH=$present
mount_with "$T/new" -o "conf=$T/cluster/guest.conf,log=$T/new.log" || fail "mount the new guest"
ctl upgrade hold >/dev/null || fail "hold"

is_reported() { ctl status --json | grep -q guests_locking; }
is_not_reported() { ! is_reported; }
move() { # GUEST
    node=$(serving "$1.log")
    ctl node drain "n$node" >drain.txt && ! grep guest drain.txt && ctl node resume "n$node" >/dev/null || fail "drain n$node"
}
loses_its_lock() { # GUEST
    exec 3>"$1/locked" 4>"$1/plain"
    flock -w 20 3 || fail "lock"
    wait_for 20 is_reported || fail "no node reports the lock"
    move "$1"
    echo lost | expect_fail sh -c "cat >&3" -- "Input/output error" || exit 1
    exec 3>&-
    echo after >&4 && exec 4>&- || fail "write to the plain file"
    wait_for 20 is_not_reported || fail "a node still reports the lock"
}

say "nodes of 0.7.0"
loses_its_lock new

say "a held level"
for node in 1 2 3; do
    node_end $node
    node_start_and_meet $node
done
wait_for 60 health || fail "the cluster is not well"
loses_its_lock new

say "level 11"
ctl upgrade finish >/dev/null || fail "finish"
exec 5>new/kept
flock 5 || fail "lock"
loses_its_lock old
move new
echo after >&5 && ! flock -n old/kept true || fail "the new guest has lost its lock"
