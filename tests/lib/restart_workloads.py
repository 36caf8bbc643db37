# SPDX-License-Identifier: Apache-2.0
"""The workloads of restart_load.py. Each checks its own results."""
import fcntl
import mmap
import os
import random
import sqlite3
import subprocess
import time
from pathlib import Path


class Workload:
    """Works on `path`, which is `other` on the other mount. It has a process of its own."""

    def __init__(self, path, other):
        self.path, self.other, self.fd = path, other, None

    def open(self, flags=0):
        """The same descriptor until a step fails."""
        if self.fd is None:
            self.fd = os.open(self.path, os.O_RDWR | os.O_CREAT | flags)
        return self.fd

    def close(self):
        fd, self.fd = self.fd, None
        if fd is not None:
            os.close(fd)

    def step(self, n):
        """n counts from 1. After an OSError come close and the next step."""
        raise NotImplementedError

    def check(self):
        """When all workloads have stopped."""


class Appends(Workload):
    """Each line is whole, in order, there at most once, and there if it was synced."""

    def __init__(self, *paths):
        super().__init__(*paths)
        self.synced = set()

    def step(self, n):
        numbers = range(3 * n, 3 * n + 3)
        for i in numbers:
            assert os.write(self.open(os.O_APPEND), b"%9d %9d\n" % (os.getpid(), i)) == 20
        os.fsync(self.fd)
        self.synced.update(numbers)

    def check(self):
        lines = [line.split() for line in Path(self.other).read_bytes().splitlines()]
        found = [int(i) for pid, i in lines if int(pid) == os.getpid()]
        assert found == sorted(set(found)), "a line is doubled or out of order"
        assert self.synced <= set(found), f"lost: {self.synced - set(found)}"


class BufferedWrites(Workload):
    """Data that spends most of its time in the buffer is there, unless write, fsync or close has failed."""

    def __init__(self, *paths):
        super().__init__(*paths)
        self.synced = []

    def step(self, n):
        os.pwrite(self.open(), b"%100d" % n, 100 * n)
        time.sleep(random.uniform(0, 0.01))
        if random.random() < 0.3:
            self.close()
        os.fsync(self.open())
        self.synced.append(n)

    def check(self):
        data = Path(self.other).read_bytes()
        lost = [n for n in self.synced if data[100 * n:100 * n + 100] != b"%100d" % n]
        assert not lost, f"lost without an error: {lost}"


class Renames(Workload):
    """A repeated rename would give ENOENT, and a repeated mkdir EEXIST. So would one that lands after its EIO."""

    def __init__(self, *paths):
        super().__init__(*paths)
        os.makedirs(f"{self.path}/0")
        self.possible = {"0"}

    def only_name(self, directory):
        names = os.listdir(directory)
        assert len(names) == 1 and names[0] in self.possible, f"{names} instead of one of {self.possible}"
        return names[0]

    def step(self, n):
        if self.fd is None:
            self.fd = os.open(self.path, os.O_RDONLY)
        old, new = self.only_name(self.path), str(n)
        self.possible.add(new)
        os.rename(f"{self.path}/{old}", f"{self.path}/{new}")
        os.mkdir(f"{self.path}/{new}/{n}")
        os.rmdir(f"{self.path}/{new}/{n}")
        os.fsync(self.fd)
        self.possible = {new}

    def check(self):
        self.only_name(self.other)


class Flocks(Workload):
    """Who has the lock also gets one on the local disk at once."""

    lock = staticmethod(fcntl.flock)

    def step(self, n):
        self.lock(self.open(), fcntl.LOCK_EX)
        with open(f"{os.path.basename(self.path)}.witness", "w") as witness:
            assert try_flock(witness), "two processes hold the lock"
            os.fstatvfs(self.fd)  # waits while nobody serves
        self.lock(self.fd, fcntl.LOCK_UN)
        time.sleep(random.uniform(0, 0.02))  # locks are not fair


class RecordLocks(Flocks):
    lock = staticmethod(fcntl.lockf)


class DelegatedLock(Workload):
    """A lock that one mount has taken so often that it grants it by itself still excludes the other."""

    def step(self, n):
        with open(f"{self.path}{n}", "w") as mine:
            os.fsync(mine)
            for _ in range(5):  # more than ALONE of lock_delegation.c
                fcntl.flock(mine, fcntl.LOCK_UN)
                assert try_flock(mine), "a lock has outlived its unlock"
            time.sleep(random.uniform(0, 0.03))
            with open(f"{self.other}{n}") as theirs:
                assert not try_flock(theirs), "two mounts hold the lock"
                fcntl.flock(mine, fcntl.LOCK_UN)
                assert try_flock(theirs), "a lock has outlived its unlock"


def try_flock(file):
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    except BlockingIOError:
        return False


class Sqlite(Workload):
    journal, db, commits = "delete", None, 0

    def step(self, n):
        with open(f"{self.journal}.turn", "w") as turn:  # SQLite only polls for its locks, so a writer could starve
            fcntl.flock(turn, fcntl.LOCK_EX)
            self.insert()
        self.commits = n

    def insert(self):
        if not self.db:
            self.db = sqlite3.connect(self.path, timeout=600, isolation_level=None)
            self.db.executescript(f"pragma journal_mode = {self.journal}; create table if not exists t(pid, padding)")
        self.db.execute("insert into t values(?, randomblob(?))", (os.getpid(), random.randrange(5000)))

    def check(self):
        self.db.close()
        db = sqlite3.connect(self.other, timeout=600)
        assert db.execute("pragma integrity_check").fetchone() == ("ok",)
        assert db.execute("select count(*) from t where pid = ?", (os.getpid(),)).fetchone() == (self.commits,)


class SqliteWal(Sqlite):
    journal = "wal"


class Exerciser(Workload):
    """Like fsx: reads, writes and truncations, also through mappings, compared with a copy in memory."""

    def __init__(self, *paths):
        super().__init__(*paths)
        self.copy = bytearray()

    def resize(self, size):
        self.copy = self.copy[:size].ljust(size, b"\0")

    def step(self, n):
        fd, start, data = self.open(), random.randrange(250000), random.randbytes(random.randrange(1, 70000))
        end = start + len(data)
        kind = random.choice(("write", "write", "truncate", "map", "read"))
        if kind == "write":
            assert os.pwrite(fd, data, start) == len(data)
            self.resize(max(end, len(self.copy)))
            self.copy[start:end] = data
        elif kind == "truncate":
            os.ftruncate(fd, end)
            self.resize(end)
        elif kind == "map" and end <= len(self.copy):
            with mmap.mmap(fd, 0) as mapping:
                assert mapping[:] == self.copy, f"step {n}: the mapping differs"
                mapping[start:end] = self.copy[start:end] = data
        else:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(fd, 400000, 0) == self.copy, f"step {n}: the file differs"

    def check(self):
        os.fsync(self.fd)
        assert Path(self.other).read_bytes() == self.copy


class Fsx(Workload):
    """The program of xfstests that $FSX names. Debian has no package of it."""

    def step(self, n):
        seed = str(random.randrange(1, 2**31))
        result = subprocess.run([os.environ["FSX"], "-q", "-N", "100", "-S", seed, "-P", ".", self.path], capture_output=True)
        assert result.returncode == 0, result


class Git(Workload):
    commits = 0

    def step(self, n):
        if n == 1:
            git(".", "init", "-q", "--template=", self.path)
        Path(self.path, str(n % 20)).write_bytes(random.randbytes(3000))
        git(self.path, "add", ".")
        git(self.path, "commit", "-qm", str(n))
        if n % 50 == 0:
            git(self.path, "gc", "-q")
        self.commits = n

    def check(self):
        git(self.other, "fsck", "--strict")
        assert int(git(self.other, "rev-list", "--count", "HEAD")) == self.commits


def git(directory, *arguments):
    return subprocess.check_output(["git", "-C", directory, "-c", "maintenance.auto=false", *arguments])
