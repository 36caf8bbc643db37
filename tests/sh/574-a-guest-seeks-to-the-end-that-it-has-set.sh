#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs
# A guest polls its open files, and tells the kernel their sizes. A size from before a truncation must not follow it.
. "$(dirname "$0")/lib.sh"
need_fuse

cluster_start 1
cluster_mount "$T/kv" && mkdir kv/home || fail "mount"
ctl cert add guest --subtree /home >/dev/null && guest_mount guest || fail "mount a guest"

# Several files prolong a round of the poll, and so the time for which it holds old sizes.
python3 - <<'END' || fail "a seek to the end finds the size of the last truncation"
import os, sys, time
from concurrent.futures import ThreadPoolExecutor

def shrink(name):
    fd = os.open(f"guest/{name}", os.O_RDWR | os.O_CREAT)
    size, until = 100000, time.monotonic() + 6
    while time.monotonic() < until:
        size -= 1
        os.ftruncate(fd, size)
        for _ in range(8):
            if (end := os.lseek(fd, 0, os.SEEK_END)) != size:
                sys.exit(f"the end is at {end} after a truncation to {size}")

with ThreadPoolExecutor(8) as pool:
    list(pool.map(shrink, range(8)))
END
