#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock
# While the cluster does not answer, a signal that a program handles does not make it keep a lock it
# lets go of, and a close waits, though raftfs cannot see the process (it has a PID namespace); so does
# a mkdir whose process has a timer.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to hold locks"
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"
says() { grep -qx "$2" "$1.out"; }
mkfifo go

say "a signal comes while a lock is let go"
cat >unlock.py <<'PY'
import fcntl, os, signal
class Signalled(Exception): pass
def handler(*_): raise Signalled
fd = os.open("mnt/f", os.O_RDWR | os.O_CREAT)
signal.signal(signal.SIGUSR1, handler)
fcntl.flock(fd, fcntl.LOCK_EX)
print("held", flush=True)
open("go").read()
try:
    fcntl.flock(fd, fcntl.LOCK_UN)
except Signalled:
    pass
print("let go", flush=True)
signal.pause()
PY
python3 unlock.py >unlock.out &
holder=$!
wait_for 10 says unlock held || fail "no lock"
node_kill 1 STOP
: >go
in_flock() { grep -q '^73 ' "/proc/$holder/syscall"; }
[ "$(uname -m)" = x86_64 ] && { wait_for 10 in_flock || fail "it is not in flock"; }
kill -USR1 $holder
wait_for 1 says unlock "let go" 2>/dev/null || : # time for the signal to act
node_kill 1 CONT
wait_for 10 says unlock "let go" || fail "the unlock does not end"
wait_for 10 flock -n mnt/f true || fail "the lock stays"
kill -KILL $holder
wait $holder
unmount "$T/mnt" || fail "unmount"

say "a process that raftfs cannot see closes a file"
unshare --pid --fork true 2>/dev/null || skip "no PID namespaces"
unshare --pid --fork raftfs -f -o conf="$T/cluster/client.conf" "$T/mnt" 2>raftfs.log &
wait_for 10 is_mounted "$T/mnt" || fail "mount in a PID namespace"
cat >close.py <<'PY'
import os
fd = os.open("mnt/g", os.O_RDWR | os.O_CREAT)
print("open", flush=True)
open("go").read()
os.write(fd, b"written")
try:
    os.close(fd)
    print("closed", flush=True)
except OSError as e:
    print(e, flush=True)
PY
cat >mkdir.py <<'PY'
import os, signal
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
try:
    os.mkdir("mnt/d")
    print("made", flush=True)
except OSError as e:
    print(e, flush=True)
PY
python3 close.py >close.out &
closer=$!
wait_for 10 says close open || fail "open"
node_kill 1 STOP
: >go
python3 mkdir.py >mkdir.out &
maker=$!
gone() { ! kill -0 $closer || ! kill -0 $maker; }
wait_for 4 gone && { cat close.out mkdir.out; fail "close or mkdir did not wait"; }
node_kill 1 CONT
wait_for 10 says close closed || { cat close.out; fail "close failed"; }
wait_for 10 says mkdir made || { cat mkdir.out; fail "mkdir failed"; }
same "$(cat mnt/g)" written "content"
unmount "$T/mnt" || fail "unmount"
