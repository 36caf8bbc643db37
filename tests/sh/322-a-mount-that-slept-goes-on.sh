#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/core
# A laptop sleeps until its session has ended. Afterwards programs and open files go on, with their
# locks and buffers.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/a" || fail "mount"
raftfs=$(server_pid "$T/a") || fail "no raftfs"
kill_at_end "$raftfs"

say "a program runs, has files open and holds a lock"
seq 1000000 >a/read
mkfifo go
cp "$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable))')" a/program
cat >program.py <<'PY'
import fcntl, os, sys
def write(f):
    try:
        return os.write(f, b"x")
    except OSError as e:
        return os.strerror(e.errno)
read = open("a/read")
log = os.open("a/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
locked = os.open("a/locked", os.O_RDWR | os.O_CREAT)
write(log)
fcntl.lockf(locked, fcntl.LOCK_EX)
print("held", flush=True)
sys.stdin.read()
print("log", write(log), write(log), "read", len(read.read()), "locked", write(locked), write(locked))
import decimal, email, json
PY
a/program program.py <go >program.out 2>&1 &
program=$!
exec 5>go
wait_for 20 grep -q held program.out || { cat program.out; fail "no lock"; }

say "raftfs stands still until its session has ended"
# A count would not do: the node opens a session for jobs some time after the first mount.
has_session() { ctl session list >listed && grep -q "^[0-9].*$T/a" listed; }
session_ended() { ctl session list >listed && ! grep -q "^[0-9].*$T/a" listed; }
wait_for 20 has_session || fail "no session: $(cat listed)"
kill -STOP "$raftfs"
wait_for 90 session_ended || fail "the session lives on"
kill -CONT "$raftfs"

echo new >a/new || fail "a new file"
cluster_mount "$T/b" 5>&- || fail "mount"
has_lock() { grep -q "^$(stat -c %i b/locked) " b/.raftfs/locks; }
wait_for 30 has_lock || fail "the lock is gone: $(cat b/.raftfs/locks)"
exec 5>&-
wait $program || { cat program.out; fail "the program"; }
same "$(tail -n 1 program.out)" "log 1 1 read 6888896 locked 1 1" "what it met"
same "$(cat a/log a/new)" "xxxnew" "the log and the new file"
unmount "$T/a" || fail "unmount"
