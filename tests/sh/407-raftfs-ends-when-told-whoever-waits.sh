#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# SIGTERM unmounts though one operation waits for a lock, or for a quorum.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
mount_and_find() {
    cluster_mount "$T/mnt" || fail "mount"
    raftfs=$(mount_pid "$T/mnt") || fail "no raftfs"
}
in_call() { [ "$(uname -m)" != x86_64 ] || grep -q "^$2 " "/proc/$1/syscall"; }
unmounted() { ! is_mounted "$T/mnt"; }
ended() { ! kill -0 "$raftfs"; }

say "one waits for a lock"
mount_and_find
mkfifo end
flock "$T/mnt/lock" cat "$T/end" &
holding=$!
locked() { ! flock -n mnt/lock true; }
wait_for 10 locked || fail "flock"
flock "$T/mnt/lock" true 2>/dev/null &
waiting=$!
wait_for 10 in_call $waiting 73 || fail "nobody waits for the lock"
kill -TERM "$raftfs"
wait_for 10 unmounted || fail "still mounted"
wait_for 10 ended || fail "raftfs does not end"
wait $waiting && fail "a lock was granted that another holds"
: >end
wait $holding

say "one waits for a quorum"
mount_and_find
echo kept >mnt/f || fail "write"
node_kill 1 STOP
mkdir "$T/mnt/d" 2>/dev/null &
waiting=$!
wait_for 10 in_call $waiting 83 || fail "mkdir does not wait"
kill -TERM "$raftfs"
wait_for 10 unmounted || fail "still mounted"
wait $waiting && fail "a directory was made without a quorum"
node_kill 1 CONT
wait_for 20 ended || fail "raftfs does not end"

say "all is there"
cluster_mount "$T/mnt" || fail "mount"
same "$(cat mnt/f)" kept "content"
unmount "$T/mnt" || fail "unmount"
