#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock
# A mount gives out the locks of a file by itself, and one is held. Nobody else gets that lock while the mount
# stands still, nor when the leader dies; and when the mount is killed, only after its session has ended.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to hold fcntl locks"
cluster_start 3
cluster_mount "$T/a" && cluster_mount "$T/b" || fail "mount"
raftfs=$(server_pid "$T/a") || fail "no raftfs"
kill_at_end "$raftfs" # however this ends, it does not stay stopped

# Locks and unlocks a/f until it alone has done so for a while; keeps the lock until it is told.
cat >hold.py <<'PY'
import fcntl, os
fd = os.open("a/f", os.O_RDWR)
for _ in range(10):
    fcntl.lockf(fd, fcntl.LOCK_EX)
    fcntl.lockf(fd, fcntl.LOCK_UN)
fcntl.lockf(fd, fcntl.LOCK_EX)
print("held", flush=True)
os.write(fd, open("go").read().encode())
PY
hold() {
    rm -f hold.out # the last holder's, which the new one may be too slow to empty
    python3 hold.py >hold.out &
    holder=$!
    wait_for 10 grep -q held hold.out || fail "no lock"
}
let_go() { # TEXT, which it writes before
    echo "$1" >go
    wait $holder || fail "its holder"
    wait_for 10 is_free || fail "it stays locked"
    same "$(cat b/f)" "$1" "what was written under the lock"
}
is_free() { python3 -c 'import fcntl; fcntl.lockf(open("b/f", "r+"), fcntl.LOCK_EX | fcntl.LOCK_NB)' 2>/dev/null; }
: >a/f
mkfifo go

say "stopped"
hold
kill -STOP "$raftfs"
is_free && fail "two have the lock"
kill -CONT "$raftfs"
is_free && fail "two have the lock when it goes on"
let_go stopped

say "the leader dies"
hold
dead=$(leader)
node_kill "$dead"
is_free && fail "two have the lock"
let_go leader
node_start_and_meet "$dead"

say "killed"
hold
kill -KILL "$(mount_pid "$T/a")"
is_free && fail "two have the lock, and the session lives"
wait_for 60 is_free || fail "it stays locked"
kill -KILL $holder
unmount "$T/b" || fail "unmount"
