#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# raftfs is told to end while its cluster is silent, so it stays for what it has yet to write there. It is
# unmounted already, and a program that has a file open is told so, also if two mounts have written to it.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >use.py <<'PY'
import fcntl, os

with open("a/f", "wb") as new:
    new.write(bytes(8192))
a, b = os.open("a/f", os.O_RDWR), os.open("b/f", os.O_RDWR)
for i in range(3):
    os.pread(a, 8, 0)
    os.pwrite(b, b"%d" % i, 0)
    os.fsync(b)
    fcntl.flock(a, fcntl.LOCK_SH)
    fcntl.flock(a, fcntl.LOCK_UN)
open("shared", "w").close()
open("silent").close()
os.pwrite(a, b"late", 4096)
open("written", "w").close()
open("unmounted").close()
try:
    while True:
        os.fstatvfs(a)
except OSError:
    pass
PY
raftfs=$(mount_pid "$T/a") || fail "no raftfs"
lives() { kill -0 "$raftfs"; }
gone() { ! lives; }
ended() { ! kill -0 "$program"; }
unmounted() { ! is_mounted "$T/a"; }
mkfifo silent unmounted
python3 use.py &
program=$!
wait_for 20 [ -e shared ] || fail "use.py"
for i in 1 2 3; do node_kill $i STOP; done
: >silent
wait_for 20 [ -e written ] || fail "no write"
kill "$raftfs"
wait_for 20 unmounted || fail "a is still mounted"
: >unmounted
wait_for 10 ended || fail "the program waits for a raftfs that answers no more"
lives || fail "raftfs did not wait for the cluster"
for i in 1 2 3; do node_kill $i CONT; done
wait_for 60 gone || fail "raftfs stays"
[ "$(tail -c 4096 b/f | head -c 4)" = late ] || fail "what was written is lost"
unmount "$T/b" || fail "unmount"
