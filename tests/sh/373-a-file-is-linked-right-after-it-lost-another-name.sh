#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# The kernel refuses to link a file of which it counts no links. It never counts too few, though processes of its mount
# read the file meanwhile and another mount writes to it.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
echo text >a/f
cat >link.py <<'PY'
import multiprocessing, os, sys

def write():
    fd = os.open("a/f", os.O_WRONLY | os.O_SYNC)
    while True:
        os.pwrite(fd, b"text", 0)

def read():
    fd = os.open("b/f", os.O_RDONLY)
    while True:
        os.pread(fd, 4, 0)

for work in write, read, read, read:
    multiprocessing.Process(target=work, daemon=True).start()
refused = 0
for _ in range(int(sys.argv[1])):
    try:
        os.link("b/f", "b/g")
        os.unlink("b/g")
    except FileNotFoundError:
        refused += 1
print(refused)
PY
same "$(python3 link.py "${LINKS:-300}")" 0 "links that got ENOENT"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
