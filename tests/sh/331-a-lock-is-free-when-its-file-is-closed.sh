#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/lock
# When close(2) has returned, the lock of the open file is gone, also for a process that does not wait for
# it. But the lock stays while another descriptor of the same open file is there.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
embedded_mount "$T/mnt" || fail "mount"
cat >lock.py <<'PY'
import fcntl, os, struct
WHOLE = struct.pack("hhqqixxxx", fcntl.F_WRLCK, 0, 0, 0, 0)
F_OFD_SETLK = 37
kinds = {
    "flock": lambda fd: fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB),
    "fcntl": lambda fd: fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB),
    "open file": lambda fd: fcntl.fcntl(fd, F_OFD_SETLK, WHOLE),
}
def new():
    return os.open("mnt/lock", os.O_RDWR | os.O_CREAT)
def refused(lock, fd):
    try:
        lock(fd)
    except BlockingIOError:
        return True
    return False
for name, lock in kinds.items():
    n = 0
    for _ in range(300):
        fd = new()
        n += refused(lock, fd)
        os.close(fd)
    print(name, n)
for name in "flock", "open file":
    fd, other = new(), new()
    kinds[name](fd)
    second = os.dup(fd)
    os.close(fd)
    print(name, "held" if refused(kinds[name], other) else "lost")
    os.close(second)
    os.close(other)
PY
python3 lock.py >out || fail "locks"
same "$(paste -sd , out)" "flock 0,fcntl 0,open file 0,flock held,open file held" "refused, of 300; and with a second descriptor"
unmount "$T/mnt" || fail "unmount"
