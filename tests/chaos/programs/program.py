# SPDX-License-Identifier: Apache-2.0
"""What all programs share: the ledger, the two ways to fail, and the accounts that the databases keep.

A program's commits are numbered, and its contents follow from the number of the last one. So each answer can be checked.
"""
import os
import subprocess
import time

OWNER, RIVAL = WRITERS = 0, 1
BRANCHES = 7
MBIT = int(os.environ.get("RAFTFS_MBIT") or 0)  # of each link; 0: no limit


class Error(Exception):
    """The program has reported a failure, as it may."""


class Busy(Error):
    """The program waits for a lock or for its own recovery, so it needs no remedy."""


class Wrong(Exception):
    """No power loss could explain this."""


def expect(got, wanted, what):
    if got != wanted:
        raise Wrong(f"{what}: got {got!r:.300}, expected {wanted!r:.300}")


def tell(event, text=""):
    """Sends a line to service.py."""
    os.write(1, f"{event} {' '.join(str(text).split()):.900}\n".encode())


def run(*command, allowed=(0,), **options):
    result = subprocess.run(command, capture_output=True, **{"input": b"", **options})
    if result.returncode not in allowed:
        output = (result.stderr + result.stdout).decode(errors="replace")
        raise Error(f"{' '.join(command[:2])}: status {result.returncode}: {output}")
    return result.stdout


def sync(path):
    fd = os.open(path, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def overwrite(path, offset, data):
    with open(path, "r+b") as f:
        f.seek(offset)
        f.write(data)


def load(path):
    try:
        return int(os.readlink(path))
    except FileNotFoundError:
        return 0


def store(path, number):
    """Numbers are kept as symbolic links, which `ls -l` shows and no kill can tear."""
    new = f"{path}.{time.monotonic_ns()}"
    os.symlink(str(number), new)
    os.rename(new, path)


def transfer(number):
    """That commit moves the amount `number` from each account of one branch to one of another. Returns the branches."""
    return number % BRANCHES, (number + 3) % BRANCHES


def balances(numbers):
    """Of an account in each branch, after each writer has made so many commits."""
    result = [0] * BRANCHES
    for last in numbers:
        for first in range(BRANCHES):
            source, target = transfer(first)
            amount = sum(range(first, last + 1, BRANCHES))
            result[source] -= amount
            result[target] += amount
    return result


class Program:
    """One life of a program. `data` is its directory on the mount; `home` is local, and has the ledger and the logs."""

    server = None  # a child process without which the program cannot go on
    rests = True  # between faults

    def __init__(self, name, data, home, writer, random):
        self.name, self.data, self.home, self.writer, self.random = name, data, home, writer, random
        self.seen = [0 for _ in WRITERS]

    def create(self):
        """Makes the files of commit 0."""
        raise NotImplementedError

    def start(self):
        """Does what it would do after a boot."""

    def read(self):
        """Checks the contents, and returns the number of each writer's last commit."""
        raise NotImplementedError

    def commit(self, number):
        """Returns whether the commit was acknowledged as durable."""
        raise NotImplementedError

    def audit(self):
        """Runs the program's own consistency check."""

    def damage(self):
        """Spoils the files, so that the audit or the check after it must fail."""
        raise NotImplementedError

    def after_error(self):
        """Prepares to go on."""

    def check(self):
        """A commit that was not durable may be missing after a restart, but never under a program that has seen it."""
        durable = [load(f"{self.home}/durable{writer}") for writer in WRITERS]
        numbers = self.read()
        for writer, number in enumerate(numbers):
            attempted = load(f"{self.home}/attempted{writer}")
            if not max(durable[writer], self.seen[writer]) <= number <= attempted:
                raise Wrong(f"the {'rival' if writer else 'owner'}'s last commit is {number}, but {durable[writer]} was "
                            f"durable, {self.seen[writer]} was seen, and {attempted} was attempted")
            self.seen[writer] = number
        return numbers[self.writer]

    def step(self):
        number = self.check() + 1
        attempted = f"{self.home}/attempted{self.writer}"
        store(attempted, max(number, load(attempted)))
        is_durable = self.commit(number)
        self.seen[self.writer] = number
        if is_durable:
            store(f"{self.home}/durable{self.writer}", number)
        tell("commit", f"{number}{'' if is_durable else ', not synced'}")

    def is_aimed_at(self):
        return self.writer == OWNER and load(f"{self.home}/aim")

    def exposed(self, where, chance=1.0):
        """Marks a moment with buffered data or a lock. If a fault is due, the program waits here for it."""
        if self.is_aimed_at() and self.random.random() < chance:
            tell("exposed", where)
            self.await_release()

    def await_release(self):
        while self.is_aimed_at():
            time.sleep(0.03)

    def start_server(self, connect, *command, **options):
        with open(f"{self.home}/server.log", "a") as log:
            self.server = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **options)
        self.await_server(connect)

    def await_server(self, connect):
        """`connect` raises Busy while the server recovers."""
        while self.server.poll() is None:
            try:
                return connect()
            except (Busy, OSError) as e:
                time.sleep(0.3 if isinstance(e, Busy) else 0.05)
        with open(f"{self.home}/server.log", errors="replace") as log:
            raise Error(f"the server has ended: {''.join(log.readlines()[-4:])}")
