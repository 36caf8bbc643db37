#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# The kernel drops pages that another mount has changed, and waits for reads meanwhile. If raftfs is killed
# or told to end then, it is gone all the same, and so are the programs that read.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/b" || fail "mount b"
cat >load.py <<'PY'
import fcntl, itertools, os, random
random.seed(os.environ["RAFTFS_SEED"])

PAGE = 4096
a = os.open("a/f", os.O_RDWR)
b = os.open("b/f", os.O_RDWR)

def write():
    os.pwrite(a, b"x", PAGE * random.randrange(64))

def read():
    os.pread(a, 100000, PAGE * random.randrange(40))

def lock():
    fcntl.lockf(a, fcntl.LOCK_SH, 1)
    os.pread(a, 300000, 0)
    fcntl.lockf(a, fcntl.LOCK_UN, 1)

def write_there(writes=itertools.count()):
    os.pwrite(b, b"y" * 5000, PAGE * random.randrange(64))
    os.fsync(b)
    if next(writes) == 10:
        open("rewritten", "w").close()

for work in write, read, read, lock, lock, write_there:
    if os.fork() == 0:
        try:
            while os.path.exists("busy"):
                work()
        except OSError:
            pass
        os._exit(0)
for i in range(6):
    os.wait()
PY
head -c 300000 /dev/zero >b/f
gone() { ! kill -0 "$raftfs" && ! kill -0 "$server"; }
ended() { ! kill -0 "$load"; }
for signal in KILL TERM KILL TERM KILL KILL; do
    cluster_mount "$T/a" || fail "mount a"
    raftfs=$(mount_pid "$T/a") || fail "no raftfs"
    server=$(server_of "$raftfs")
    : >busy
    python3 load.py 2>/dev/null &
    load=$!
    wait_for 20 rm rewritten || fail "the other mount does not write"
    kill -$signal "$raftfs"
    wait_for 20 gone || { umount -f a; fail "raftfs stays after SIG$signal"; }
    rm busy
    wait_for 20 ended || fail "a program still waits after SIG$signal"
    umount -l a 2>/dev/null
done
unmount "$T/b" || fail "unmount"
