# SPDX-License-Identifier: Apache-2.0
"""desk.py PROGRAM DIRECTORY STATE - a program that keeps a lock or a file without a name, as on a workstation.

It works until STATE/stop exists, checks its files at each step, and creates STATE/PROGRAM.step after each.
The program `rival` is for another mount: it fails if it gets one of their locks before then.
"""
import contextlib
import fcntl
import itertools
import os
import sqlite3
import sys
import time

name, directory, state = sys.argv[1:]


def steps():
    for number in itertools.count(1):
        yield number
        open(f"{state}/{name}.step", "w").close()
        time.sleep(0.05)
        if os.path.exists(f"{state}/stop"):
            return


def expect(got, wanted):
    if got != wanted:
        sys.exit(f"{name}: got {got!r:.200}, expected {wanted!r:.200}")


def database(setting):
    db = sqlite3.connect(f"{directory}/{name}.db", isolation_level=None)
    db.executescript(f"pragma {setting}; pragma cache_size = 2; pragma wal_autocheckpoint = 20; create table t(n, padding)")
    for n in steps():
        db.execute("insert into t values (?, randomblob(500))", (n,))
        expect(db.execute("select count(*), sum(n) from t").fetchone(), (n, n * (n + 1) // 2))
    expect(db.execute("pragma integrity_check").fetchone(), ("ok",))
    db.close()


def append(fds):
    text = b""
    for n in steps():
        text += b"%d\n" % n
        for fd in fds:
            os.write(fd, b"%d\n" % n)
            expect(os.pread(fd, len(text) + 1, 0), text)
    for fd in fds:
        os.fsync(fd)
        os.close(fd)


def log():
    fd = os.open(f"{directory}/log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
    fcntl.flock(fd, fcntl.LOCK_EX)
    append([fd])


def temporary():
    """The rival removes the second one."""
    fds = [os.open(f"{directory}/{file}", os.O_RDWR | os.O_CREAT) for file in ("unlinked", "removed")]
    os.unlink(f"{directory}/unlinked")
    append([*fds, os.open(directory, os.O_RDWR | os.O_TMPFILE)])


def rival():
    os.unlink(f"{directory}/removed")
    locks = {"exclusive.db": fcntl.lockf, "wal.db": fcntl.lockf, "wal.db-shm": fcntl.lockf, "log": fcntl.flock}
    fds = {file: os.open(f"{directory}/{file}", os.O_RDWR) for file in locks}
    for _ in steps():
        for file, lock in locks.items():
            with contextlib.suppress(BlockingIOError):
                lock(fds[file], fcntl.LOCK_EX | fcntl.LOCK_NB)
                if not os.path.exists(f"{state}/stop"):
                    sys.exit(f"the rival has got the lock of {file}")
                lock(fds[file], fcntl.LOCK_UN)
    del locks["wal.db-shm"]  # SQLite removes it
    for file, lock in locks.items():
        lock(fds[file], fcntl.LOCK_EX)


{"exclusive": lambda: database("locking_mode = exclusive"), "wal": lambda: database("journal_mode = wal"),
 "log": log, "temporary": temporary, "rival": rival}[name]()
