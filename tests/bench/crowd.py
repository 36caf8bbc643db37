# SPDX-License-Identifier: Apache-2.0
"""crowd.py WORKLOAD SECONDS PROCESSES MOUNT... - the load of crowd.sh, with so many processes on each mount.

Prints the operations a second, the slowest process's share of the mean, and the transactions for each operation.
Fails if the result is wrong.
"""
import fcntl
import multiprocessing
import os
import re
import sys
import time

name, seconds, mounts = sys.argv[1], float(sys.argv[2]), sys.argv[4:]
ranks = int(sys.argv[3]) * len(mounts)
# The first two sizes are those of IO500's "hard" tests.
MESSAGE, RECORD, LINE = os.urandom(3901), os.urandom(47008), b"x" * 99 + b"\n"


def save(path):
    with open(path, "wb") as file:
        file.write(MESSAGE)


class Workload:
    """One process. Paths are absolute, so that each operation pays for its lookups."""

    flags = None  # with which the shared file is kept open
    size = 0  # that it has at first
    makers = ranks  # the processes whose mounts make the subdirectories

    def __init__(self, rank):
        self.rank = rank
        self.top = f"{mounts[rank % len(mounts)]}/{name}"
        self.shared = f"{self.top}/shared"

    def run(self, until):
        if self.flags is not None:
            self.fd = os.open(self.shared, self.flags)
        count = 0
        while time.monotonic() < until:
            self.step(count)
            count += 1
        if self.flags is not None:
            os.fsync(self.fd)
            os.close(self.fd)
        return count

    def is_right(self, file, counts):
        return sum(len(names) for _, _, names in os.walk(self.top)) == sum(counts) + 1


class OwnDirectory(Workload):
    def step(self, n):
        save(f"{self.top}/{self.rank}/{n}")


class OneDirectory(Workload):
    def step(self, n):
        save(f"{self.top}/{self.rank}-{n}")


class Maildir(Workload):
    makers = 1

    def step(self, n):
        draft, delivered = (f"{self.top}/{folder}/{self.rank}-{n}" for folder in (0, 1))
        save(draft)
        os.rename(draft, delivered)


class OneFile(Workload):
    flags = os.O_RDWR

    def step(self, n):
        os.pwrite(self.fd, RECORD, (n * ranks + self.rank) * len(RECORD))

    def is_right(self, file, counts):
        slots = sorted(n * ranks + rank for rank, count in enumerate(counts) for n in range(count))
        return all(os.pread(file.fileno(), len(RECORD), slot * len(RECORD)) == RECORD for slot in slots)


class SizedFile(OneFile):
    size = 16 << 30


class OneLog(Workload):
    flags = os.O_RDWR | os.O_APPEND

    def step(self, n):
        os.write(self.fd, LINE)

    def is_right(self, file, counts):
        return file.read() == LINE * sum(counts)


class SyncedLog(OneLog):
    flags = OneLog.flags | os.O_DSYNC


class OneCounter(Workload):
    def step(self, n):
        fd = os.open(self.shared, os.O_RDWR)
        fcntl.lockf(fd, fcntl.LOCK_EX)
        value = int(os.pread(fd, 16, 0) or 0)
        os.pwrite(fd, b"%016d" % (value + 1), 0)
        os.close(fd)

    def is_right(self, file, counts):
        return int(file.read()) == sum(counts)


class OneLock(Workload):
    flags = os.O_RDWR

    def step(self, n):
        fcntl.lockf(self.fd, fcntl.LOCK_EX)
        fcntl.lockf(self.fd, fcntl.LOCK_UN)

    def is_right(self, file, counts):
        return True


def is_right_soon(workload, counts):
    """MooseFS shows other mounts' changes only after a second."""
    for _ in range(3):
        with open(workload.shared, "rb") as file:
            if workload.is_right(file, counts):
                return True
        time.sleep(1)
    return False


def transactions():
    """Reads and writes of all mounts so far, without waits for a key. Other filesystems have 0."""
    try:
        return sum(int(n) for mount in mounts for n in re.findall(rb"\d+", os.getxattr(mount, "raftfs.requests"))[:2])
    except OSError:
        return 0


def main():
    kind = globals().get(name.title().replace("_", "")) or sys.exit(f"unknown workload: {name}")
    first = kind(0)
    os.mkdir(first.top)
    with open(first.shared, "wb") as file:
        if kind.size:
            file.truncate(kind.size)
    for rank in range(max(ranks, 2)):
        os.mkdir(f"{kind(rank % kind.makers).top}/{rank}")
    with multiprocessing.get_context("fork").Pool(ranks) as pool:
        before, begin = transactions(), time.monotonic()
        counts = pool.starmap(kind.run, [(kind(rank), begin + seconds) for rank in range(ranks)], chunksize=1)
        elapsed = time.monotonic() - begin
    cost = (transactions() - before) / sum(counts)
    if not is_right_soon(first, counts):
        sys.exit(f"{name}: the result is wrong")
    print(f"{sum(counts) / elapsed:.0f} {min(counts) * ranks / sum(counts):.2f} {cost:.1f}")


main()
