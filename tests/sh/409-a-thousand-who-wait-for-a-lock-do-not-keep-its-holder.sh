#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock
# More threads want a lock than raftfs has workers: its holder can let go of it all the same, also when
# the store has been started anew, and though each worker needs a descriptor.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to hold locks"
soft=$(ulimit -S -n)
ulimit -S -n 300 && embedded_mount "$T/mnt" || fail "mount"
ulimit -S -n "$soft"
mkfifo go
cat >many.py <<'PY'
import errno, fcntl, glob, os, select, threading
MANY = 1010
refused = []
def ask(fd):
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
    except OSError as e:
        assert e.errno == errno.ENOLCK, e
        refused.append(fd)
def in_flock():
    n = 0
    for path in glob.glob("/proc/self/task/*/syscall"):
        try:
            n += open(path).read().startswith("73 ")
        except OSError:
            pass
    return n
def new():
    return os.open("mnt/lock", os.O_RDWR | os.O_CREAT)
threading.stack_size(65536)
held = new()
fcntl.flock(held, fcntl.LOCK_EX)
for fd in [new() for _ in range(MANY)]:
    threading.Thread(target=ask, args=(fd,), daemon=True).start()
while in_flock() + len(refused) < MANY:
    select.select([], [], [], 0.1)
print("all ask", flush=True)
open("go").read()
fcntl.flock(held, fcntl.LOCK_UN)
print("let go", flush=True)
os._exit(0)
PY
[ "$(uname -m)" = x86_64 ] || skip "the number of flock is another here"
[ "$(ulimit -n)" -gt 1100 ] || ulimit -n 1100 || skip "too few descriptors"
python3 many.py >many.out 2>&1 &
many=$!
says() { grep -qx "$1" many.out; }
wait_for 60 says "all ask" || { cat many.out; fail "they do not ask"; }
kill -KILL "$(pgrep -f "raftfsd -c $T/store")"
: >go
wait_for 20 says "let go" || { kill -KILL $many; fail "the holder cannot let go"; }
wait $many
wait_for 20 flock -n mnt/lock true || fail "the lock stays"
unmount "$T/mnt" || fail "unmount"
