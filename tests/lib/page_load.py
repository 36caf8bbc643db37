#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes and reads a file of a mount, and keeps a local copy of all that was acknowledged.

    page_load.py load FILE COPY STOP     until the file STOP exists; any error or difference ends it with 1;
                                         COPY.writes grows by a byte with each write
    page_load.py flip N DIR...           flips N bits in the page files under the nodes' DIRs

Each page begins with its number, so `flip` can spare one copy of it. RAFTFS_SEED=n repeats the choices.
"""
import os
import pathlib
import random
import sys

PAGE = 4096
MARK = b"page of page_load"
HEAD = len(MARK) + 8
SIZE_MAX = 64 << 20


def pages(rng, first, count):
    return b"".join(MARK + (first + i).to_bytes(8, "big") + rng.randbytes(PAGE - HEAD) for i in range(count))


def choose_write(rng, size):
    """Large and small appends and overwrites, and a few bytes within a page."""
    kind = rng.randrange(4) if size else 0
    count = rng.choice([1, 16, 256])
    if kind == 0 and size < SIZE_MAX:
        return size, pages(rng, size // PAGE, count)
    first = rng.randrange(size // PAGE)
    if kind <= 1:
        return first * PAGE, pages(rng, first, count)
    return first * PAGE + rng.randrange(HEAD, PAGE - 100), rng.randbytes(100)


def load(rng, name, copy_name, stop):
    file, copy, writes = (os.open(n, os.O_RDWR | os.O_CREAT, 0o644) for n in (name, copy_name, copy_name + ".writes"))
    while not os.path.exists(stop):
        offset, data = choose_write(rng, os.fstat(copy).st_size)
        if os.pwrite(file, data, offset) != len(data):
            sys.exit(f"a short write at {offset}")
        os.fsync(file)
        os.pwrite(copy, data, offset)
        os.write(writes, b".")
        offset = rng.randrange(os.fstat(copy).st_size)
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
        if os.pread(file, 1 << 18, offset) != os.pread(copy, 1 << 18, offset):
            sys.exit(f"wrong bytes behind {offset}")


def flip_one(rng, dirs):
    node = rng.randrange(len(dirs))
    try:
        with open(rng.choice(sorted(pathlib.Path(dirs[node]).glob("groups/*/*.pages"))), "r+b", buffering=0) as f:
            at = rng.randrange(max(os.fstat(f.fileno()).st_size // PAGE, 1)) * PAGE
            page = os.pread(f.fileno(), PAGE, at)
            if not page.startswith(MARK) or int.from_bytes(page[len(MARK):HEAD], "big") % len(dirs) == node:
                return False
            byte = rng.randrange(HEAD, PAGE)
            os.pwrite(f.fileno(), bytes([page[byte] ^ 1 << rng.randrange(8)]), at + byte)
            return True
    except FileNotFoundError:  # it was collected
        return False


def main():
    seed = int(os.environ["RAFTFS_SEED"])
    print(f"page_load.py {sys.argv[1]}: RAFTFS_SEED={seed}", flush=True)
    rng = random.Random(seed)
    if sys.argv[1] == "load":
        load(rng, *sys.argv[2:])
        return
    for _ in range(int(sys.argv[2])):
        while not flip_one(rng, sys.argv[3:]):
            pass


main()
