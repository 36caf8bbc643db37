# SPDX-License-Identifier: Apache-2.0
"""growing_log.py WRITTEN READ LINES - appends LINES lines to the new file WRITTEN, while other processes read its end
as READ, and stat it. Prints the number of reads, and how many of them returned zeros. Fails on any other wrong byte.
"""
import mmap
import multiprocessing
import os
import sys
import time

LINE = b"GET / 200\n"
TAIL = 50 * len(LINE)
written, read, lines = sys.argv[1], sys.argv[2], int(sys.argv[3])
ended = mmap.mmap(-1, 1)


def with_read(f, offset):
    return os.pread(f, 1 << 16, offset)


def with_stat(f, offset):
    size = os.stat(read).st_size
    data = with_read(f, offset)
    assert offset + len(data) >= min(size, offset + (1 << 16)), "the file ends before the size that stat has shown"
    return data


def with_sendfile(f, offset):
    with open(os.memfd_create("copy"), "rb") as copy:
        return os.pread(copy.fileno(), os.sendfile(copy.fileno(), f, offset, 1 << 16), 0)


def follow(fetch):
    f = os.open(read, os.O_RDONLY)
    reads = zeros = end = 0
    while not ended[0]:
        offset = max(0, end - end % len(LINE) - TAIL)
        data = fetch(f, offset)
        end = offset + len(data)
        reads += 1
        zeros += 0 in data
        assert 0 in data or (LINE * (len(data) // len(LINE) + 1)).startswith(data), f"wrong bytes after {offset}"
    return reads, zeros


log = os.open(written, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND)
with multiprocessing.get_context("fork").Pool(3) as pool:
    readers = pool.map_async(follow, [with_read, with_stat, with_sendfile])
    for _ in range(lines):
        os.write(log, LINE)
        if written != read:
            os.fsync(log)
        time.sleep(0.002)  # lets the readers cache the last page
    ended[0] = 1
    print(*map(sum, zip(*readers.get())))
