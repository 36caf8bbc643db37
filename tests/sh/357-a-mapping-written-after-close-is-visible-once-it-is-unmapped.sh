#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# A linker maps its output, closes the descriptor, and only then writes. No close(2) is left to wait for the data,
# so munmap(2) and exit must. They wait for writeback from Linux 6.16 on.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
[ "$(printf '6.16\n%s\n' "$(uname -r)" | sort -V | head -n 1)" = 6.16 ] || skip "Linux before 6.16"
groups=0
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >link.py <<'PY'
import ctypes, mmap, os, sys

libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
for i, size in enumerate(5 * (100, 5000, 300000, 3000000)):
    fd = os.open(f"a/{i}", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, size)
    there = os.open(f"b/{i}", os.O_RDONLY)
    # Python's own mmap would keep a descriptor.
    at = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    os.close(fd)
    ctypes.memset(at, ord("x"), size)
    libc.munmap(ctypes.c_void_p(at), ctypes.c_size_t(size))
    if zeros := os.pread(there, size, 0).count(0):
        sys.exit(f"{zeros} of {size} bytes have not arrived")
    os.close(there)
PY
python3 link.py || fail "link.py"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
