#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# What a guest's kernel does past read and write: sendfile, mappings after close, STATX. And F_GETLK across guests.
here=$(realpath "$(dirname "$0")")
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/kv" || fail "mount"
mkdir kv/d
for name in one two; do
    ctl cert add $name --subtree /d >/dev/null && guest_mount $name || fail "mount the guest $name"
done

say "sendfile through a descriptor that stays open comes to show each change"
RAFTFS_GUESTS=b sh "$here"/356-*.sh || fail "sh/356 with a guest"
echo page >kv/d/page

say "a mapping that is written after close is visible elsewhere once it is unmapped"
python3 - <<'PY' || fail "mappings"
import ctypes, mmap, os
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
size = 300000
for n in range(10):
    fd = os.open(f"one/out{n}", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, size)
    p = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    os.close(fd)
    ctypes.memset(p, ord("x"), size)
    libc.munmap(ctypes.c_void_p(p), ctypes.c_size_t(size))
    assert open(f"kv/d/out{n}", "rb").read() == b"x" * size
PY

say "the birth time is that of other mounts"
same "$(stat -c %w one/page)" "$(stat -c %w kv/d/page)" "the birth time"

say "F_GETLK reports the lowest lock, whichever guest has it"
python3 - <<'PY' || fail "F_GETLK"
import fcntl, struct
one, two = open("one/page", "r+"), open("two/page", "r+")
for f, start in (one, 50), (two, 30), (one, 10):
    fcntl.lockf(f, fcntl.LOCK_EX, 5, start)
def lowest(f):
    ask = struct.pack("hhqqi", fcntl.F_WRLCK, 0, 0, 0, 0)
    return struct.unpack("hhqqi", fcntl.fcntl(f, fcntl.F_GETLK, ask))[2]
assert (lowest(one), lowest(two), lowest(open("kv/d/page"))) == (30, 10, 10)
PY
for name in one two; do unmount "$T/$name" || fail "unmount $name"; done
