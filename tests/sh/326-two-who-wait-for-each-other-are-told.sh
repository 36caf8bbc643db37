#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/lock
# Two processes want each other's fcntl lock: one gets EDEADLK, the other the lock.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
embedded_mount "$T/mnt" || fail "mount"
cat >dead.py <<'PY'
import errno, fcntl, os, sys
def want(have, other, ready, go):
    fd = os.open("mnt/f", os.O_RDWR | os.O_CREAT)
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, have)
    os.write(ready, b".")
    os.read(go, 1)
    try:
        fcntl.lockf(fd, fcntl.LOCK_EX, 1, other)
        print("got it", flush=True)
    except OSError as e:
        print("told" if e.errno == errno.EDEADLK else e, flush=True)
    os._exit(0)
ready, go = os.pipe(), os.pipe()
for have, other in (0, 1), (1, 0):
    if os.fork() == 0:
        want(have, other, ready[1], go[0])
n = 0
while n < 2:
    n += len(os.read(ready[0], 2))
os.write(go[1], b"..")
os.wait(), os.wait()
PY
timeout 30 python3 dead.py >out || fail "they wait for ever"
same "$(sort out | paste -sd ,)" "got it,told" "what they are told"
unmount "$T/mnt" || fail "unmount"
