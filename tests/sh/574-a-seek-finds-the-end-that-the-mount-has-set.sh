#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs
# A mount that drops an open file's pages tells the kernel its size. A size from before a truncation must not follow it.
. "$(dirname "$0")/lib.sh"
need_fuse

cluster_start 1
cluster_mount "$T/kv" && mkdir kv/home || fail "mount"
ctl cert add guest --subtree /home >/dev/null && guest_mount guest || fail "mount a guest"

# shrink DIR [WRITER]. Several files prolong a round of a guest's poll, and so the time for which it holds old sizes.
# An ordinary mount raises a size only after a write through another one, and a read makes it do so at once.
shrink() {
    python3 - "$@" <<'END'
import os, sys, time
from concurrent.futures import ThreadPoolExecutor

def shrink(name):
    fd = os.open(f"{sys.argv[1]}/{name}", os.O_RDWR | os.O_CREAT)
    other = sys.argv[2:] and os.open(f"{sys.argv[2]}/{name}", os.O_WRONLY | os.O_SYNC)
    size, until = 100000, time.monotonic() + 6
    while time.monotonic() < until:
        size -= 1
        if other:
            os.pwrite(other, b"x", 0)
            readers.submit(os.pread, fd, size, 0)
        os.ftruncate(fd, size)
        for _ in range(8):
            if (end := os.lseek(fd, 0, os.SEEK_END)) != size:
                sys.exit(f"the end is at {end} after a truncation to {size}")

with ThreadPoolExecutor(8) as readers, ThreadPoolExecutor(8) as pool:
    list(pool.map(shrink, range(8)))
END
}

shrink guest || fail "a guest's seek to the end finds the size of the last truncation"
shrink kv/home guest || fail "an ordinary mount's seek to the end finds the size of the last truncation"
