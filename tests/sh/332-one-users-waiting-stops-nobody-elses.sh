#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse
# Hundreds of reads of a job's `wait`, or waits for a lock, leave places for other users and for other
# kinds of waiting.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become an ordinary user"
command -v python3 >/dev/null || skip "no python3 to wait with many threads"
# shellcheck disable=SC3045 # dash and bash have -n
[ "$(ulimit -n)" -gt 1300 ] || ulimit -n 1300 || skip "too few descriptors"
embedded_mount "$T/mnt" || fail "mount"
echo line >mnt/in && : >mnt/lock && chmod 666 mnt/lock
printf 'input: /in\nmap: tail -f /dev/null\n' >mnt/jobs/long.job || fail "submit"
cat >many.py <<'PY'
import fcntl, os, select, sys, threading
MANY = 560
ended = []
def read(n):
    fd = os.open("mnt/jobs/long/wait", os.O_RDONLY)
    try:
        os.read(fd, 100)
    except OSError:
        ended.append(n)
def lock(n):
    fd = os.open("mnt/lock", os.O_RDWR)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
    except OSError:
        ended.append(n)
    ended.append(n)
def waiting():
    n = 0
    for task in os.listdir("/proc/self/task"):
        try:
            with open(f"/proc/self/task/{task}/syscall") as f:
                n += f.read().split()[0] in ("0", "73")
        except OSError:
            pass # it has ended
    return n
threading.stack_size(65536)
if sys.argv[1] == "lock":
    fcntl.flock(os.open("mnt/lock", os.O_RDWR), fcntl.LOCK_EX)
for i in range(MANY):
    threading.Thread(target=read if sys.argv[1] == "read" else lock, args=(i,), daemon=True).start()
while waiting() < 500 or waiting() + len(ended) < MANY:
    select.select([], [], [], 0.1)
print("all", flush=True)
sys.stdin.read()
os._exit(0)
PY
cat >one.py <<'PY'
import fcntl, os
fd, other = (os.open("mnt/other", os.O_RDWR | os.O_CREAT, 0o666) for _ in range(2))
fcntl.flock(fd, fcntl.LOCK_EX)
if os.fork() == 0:
    fcntl.flock(other, fcntl.LOCK_EX)
    os._exit(7)
while not any(open(f"/proc/{p}/syscall").read().startswith("73 ")
              for p in open("/proc/self/task/%d/children" % os.getpid()).read().split()):
    pass
fcntl.flock(fd, fcntl.LOCK_UN)
os._exit(os.waitstatus_to_exitcode(os.wait()[1]))
PY
[ "$(uname -m)" = x86_64 ] || skip "the numbers of read and flock are others here"
says_all() { grep -qx all "$1.out"; }
for what in read lock; do
    say "560 $what"
    mkfifo "go.$what"
    python3 many.py $what <"go.$what" >$what.out 2>&1 &
    many=$!
    exec 5>"go.$what"
    wait_for 240 says_all $what || { cat $what.out; fail "they do not wait"; }
    [ $what = lock ] || { timeout 60 python3 one.py; same $? 7 "the same user's wait for a lock"; }
    timeout 60 setpriv --reuid 65534 --regid 65534 --clear-groups flock mnt/lock true 5>&- &
    exec 5>&-
    wait $! || fail "another user's wait for a lock"
    wait $many
    rm -f mnt/other
done
echo kill >mnt/jobs/long/ctl
unmount "$T/mnt" || fail "unmount"
