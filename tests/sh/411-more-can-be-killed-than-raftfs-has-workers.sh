#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Without a quorum more threads wait than raftfs has workers, and nobody reads the kernel's INTERRUPTs:
# they can be killed all the same.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to wait with many threads"
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"
raftfs=$(server_pid "$T/mnt") || fail "no raftfs"
echo kept >mnt/f || fail "write"
cat >many.py <<'PY'
import os, threading
threading.stack_size(65536)
for _ in range(1010):  # a mount does not keep extended attributes
    threading.Thread(target=os.getxattr, args=("mnt/f", "user.x")).start()
PY
node_kill 1 STOP
(
    python3 many.py &
    echo $! >many.pid
    wait
    : >all-ended
) &
all_wait() { [ "$(find "/proc/$raftfs/task" -maxdepth 1 -name '[0-9]*' | wc -l)" -ge 1000 ]; }
wait_for 60 all_wait || fail "raftfs has workers left"
kill -KILL "$(cat many.pid)"
wait_for 20 test -e all-ended || fail "they cannot be killed"

node_kill 1 CONT
same "$(cat mnt/f)" kept "content"
unmount "$T/mnt" || fail "unmount"
