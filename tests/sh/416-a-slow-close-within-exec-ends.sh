#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A program has written a file and starts another, for which the kernel closes it (O_CLOEXEC). The
# cluster answers only seconds later: then the other program runs, and the mount serves.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to start a program with a file open"
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"
cat >start.py <<'PY'
import os
fd = os.open("mnt/f", os.O_WRONLY | os.O_CREAT)
print("open", flush=True)
open("go").read()
os.write(fd, b"written")
os.execvp("echo", ["echo", "started"])
PY
mkfifo go
python3 start.py >start.out &
says() { grep -qx "$1" start.out; }
wait_for 10 says open || fail "open"
node_kill 1 STOP
: >go
wait_for 4 says started && fail "the close did not wait"
node_kill 1 CONT
wait_for 10 says started || fail "the program does not start"
same "$(timeout 10 cat mnt/f)" written "content"
unmount "$T/mnt" || fail "unmount"
