#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# A guest's locks survive a restart or a crash of its serving process before and after a move. If there is no other node,
# they are lost: their holder gets EIO, the log says so, and others can take them.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/desk.sh"
. "$top/tests/lib/restart.sh"
cluster_start 3
await_level cluster
cluster_mount "$T/kv" || fail "mount"
mount_kind guest
lock() { exec 3>guest/locked 4>guest/unnamed && flock 3 && rm guest/unnamed || fail "lock"; }
is_kept_locked() { echo more >&3 && echo more >&4 && sync guest/locked && ! flock -n kv/locked true; }

lock
for event in upgrade crash; do
    say "$event, a move, and $event"
    node=$(serving guest.log)
    $event "$T/guest" 3>&- 4>&-
    ctl node drain "n$node" >/dev/null && ctl node resume "n$node" >/dev/null || fail "drain n$node"
    ls guest >/dev/null && [ "$(serving guest.log)" != "$node" ] || fail "the guest has not moved"
    $event "$T/guest" 3>&- 4>&-
    is_kept_locked || fail "the lock is lost"
done
! grep 'had locked it' guest.log || fail "the guest reports a loss"

say "a single node"
exec 3>&- 4>&-
unmount "$T/guest" && unmount "$T/kv" || fail "unmount"
for node in 1 2 3; do node_end $node; done
rm -r cluster
cluster_start 1
await_level cluster
cluster_mount "$T/kv" || fail "mount"
mount_kind guest
{ wait_for 60 [ -e stopped ] && exec raftfsd -c "$T/cluster/n1.conf" >>n1.log 2>&1; } & # without the files that follow
kill_at_end $!
lock
exec 5>guest/plain
node_end 1
: >stopped
for fd in 3 4; do
    echo lost | expect_fail sh -c "cat >&$fd" -- "Input/output error" || exit 1
done
grep -q 'had locked it' guest.log && grep -q 'open files go on, except 2 ' guest.log || fail "the loss is not logged"
flock -w 20 kv/locked true || fail "the lock is still held"
exec 3>&- 4>&-
echo after >&5 && exec 5>&- || fail "write to the plain file"
