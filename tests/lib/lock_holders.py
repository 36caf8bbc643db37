# SPDX-License-Identifier: Apache-2.0
"""Processes that hold locks and write under them, one call at a time, for the tests of what an unlock stores.

Every close of a descriptor flushes its file, also at an exit or exec. That would hide a write which an unlock has left
behind. So these processes stay alive, and the test's own process keeps no file of a mount open."""
import contextlib
import errno
import fcntl
import itertools
import os
import select
import signal
import subprocess
import sys
import threading
import time
import traceback
from multiprocessing.connection import Client, Listener
from pathlib import Path
from callers import waits_for_mount

PATIENCE = 60  # seconds
RIVAL = "second"  # the mount from which the tests look
SHARD_SHIFT = 53  # of an inode number
SPREAD = [stripe << 24 for stripe in range(1, 25)]  # offsets, of which a hash puts some into each shard

_listener = Listener(os.path.abspath(f"processes-{os.getpid()}"))
_connections, _processes = [], []
_numbers = itertools.count()


def await_true(condition, what, pause=0.01):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, f"it never happens that {what}"
        time.sleep(pause)


def _serve():
    for inherited in _connections:
        inherited.close()
    _connections[:] = [Client(_listener.address)]
    test = _connections[0]
    test.send(os.getpid())
    while True:
        function, args = test.recv()
        try:
            test.send((function(*args), None))
        except Exception as error:
            test.send((None, error))


def _fork():
    if os.fork() == 0:
        try:
            _serve()
        finally:
            os._exit(0)


class Process:
    """A child of `parent`, or of the test. It can call the functions that were defined when the test forked it."""

    def __init__(self, parent=None):
        parent(_fork) if parent else _fork()
        self.connection = _listener.accept()
        self.pid = self.connection.recv()
        self.pidfd = os.pidfd_open(self.pid)
        _connections.append(self.connection)
        _processes.append(self)

    def __call__(self, function, *args):
        self.start(function, *args)
        return self.result()

    def start(self, function, *args):
        self.call = function.__name__
        self.connection.send((function, args))

    def begin(self, function, *args):
        """Starts the call, and waits until it has returned or is waiting for a mount."""
        self.start(function, *args)
        await_true(lambda: self.connection.poll() or self.waits(), f"{self.call} begins")

    def waits(self):
        directory = Path(f"/proc/{self.pid}")
        return "State:\tD" in (directory / "status").read_text() or waits_for_mount(directory)

    def result(self):
        assert self.connection.poll(PATIENCE), f"{self.call} does not return"
        value, error = self.connection.recv()
        if error:
            raise error
        return value

    def open(self, path, flags=0):
        return self(os.open, path, os.O_RDWR | os.O_CREAT | flags, 0o644)

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(self.pidfd, signal.SIGKILL)

    def has_ended(self, seconds=0):
        return bool(select.select([self.pidfd], [], [], seconds)[0])

    def end(self):
        self.kill()
        assert self.has_ended(PATIENCE), "a killed process does not end"


def in_thread(function, *args):
    thread = threading.Thread(target=function, args=args)
    thread.start()
    thread.join()


def read_file(path):
    with open(path, "rb") as f:
        return f.read()


def read_under_lock(lock, paths, start=0, length=0):
    """The locks are shared, so that they also follow a downgrade."""
    with open(lock, "a+b") as f:
        fcntl.flock(f, fcntl.LOCK_SH)
        fcntl.lockf(f, fcntl.LOCK_SH, length, start)
        contents = [read_file(path) for path in paths]
        fcntl.flock(f, fcntl.LOCK_UN)
    return contents


def is_free(lock):
    with open(lock, "r+") as f:
        try:
            fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
            fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
            fcntl.flock(f, fcntl.LOCK_UN)
        except BlockingIOError:
            return False
    return True


def take_alone(lock, call=fcntl.flock):
    """Locks and unlocks until the file's locks are delegated to this mount, and takes the lock."""
    for _ in range(5):
        call(lock, fcntl.LOCK_EX)
        call(lock, fcntl.LOCK_UN)
    call(lock, fcntl.LOCK_EX)


def server_of(mount):
    """None during a restart."""
    holder = subprocess.check_output(["pgrep", "-n", "-f", f"^raftfs .* {os.path.abspath(mount)}$"])
    found = subprocess.run(["pgrep", "-n", "-x", "-P", holder.strip(), "raftfs-server"], capture_output=True).stdout
    return int(found) if found else None


def write_spread(fd):
    for offset in SPREAD:
        os.pwrite(fd, b"output", offset)


def has_spread(path):
    with open(path, "rb") as f:
        return all(os.pread(f.fileno(), 6, offset) == b"output" for offset in SPREAD)


def name_in_first_shard():
    """Of a new file in the root, which a write-back mount never has delegated."""
    for name in map(str, _numbers):
        os.close(os.open(f"{RIVAL}/{name}", os.O_WRONLY | os.O_CREAT, 0o644))
        if os.stat(f"{RIVAL}/{name}").st_ino >> SHARD_SHIFT & 1 == 0:
            return name


class Split:
    """A lock file in the group that works, and a data file, of which write_spread also puts parts into the other."""

    def __init__(self, mount):
        lock, data = name_in_first_shard(), name_in_first_shard()
        self.mount, self.lock, self.data = mount, f"{mount}/{lock}", f"{mount}/{data}"
        self.rivals_lock, self.rivals_data = f"{RIVAL}/{lock}", f"{RIVAL}/{data}"

    def is_stored(self):
        return has_spread(self.rivals_data)


class Place:
    """A new directory with the files `lock`, `data` and `log`."""

    def __init__(self, mount):
        name = f"{mount}-{next(_numbers)}"
        self.mount, self.here, self.there = mount, f"{mount}/{name}", f"{RIVAL}/{name}"
        self.lock, self.data, self.log = (f"{self.here}/{file}" for file in ("lock", "data", "log"))
        self.rivals_lock, self.rivals_files = f"{self.there}/lock", [f"{self.there}/data", f"{self.there}/log"]
        os.mkdir(self.here)
        for path in self.lock, self.data, self.log:
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o644))

    def rival_reads(self, start=0, length=0):
        return _rival(read_under_lock, self.rivals_lock, self.rivals_files, start, length)

    def rival_peeks(self):
        """Without the lock."""
        return [_rival(read_file, path) for path in self.rivals_files]


def write_record(data, log, record):
    """A mount may not buffer the first of several appends."""
    os.pwrite(data, record, 0)
    os.write(log, record[:1])
    os.write(log, record[1:])


class Writer:
    """Keeps `data` and `log` of a place open in a process. `contents` is what they should have."""

    def __init__(self, process, place):
        self.process, self.contents = process, [b"", b""]
        self.files = process.open(place.data), process.open(place.log, os.O_APPEND)

    def write(self, *wrapper):
        record = b"%5d\n" % next(_numbers)
        self.process(*wrapper, write_record, *self.files, record)
        self.contents = [record, self.contents[1] + record]

    def has_error(self):
        try:
            for fd in self.files:
                self.process(os.fsync, fd)
        except OSError as error:
            assert error.errno == errno.EIO, error
            return True
        return False

    def check(self, contents):
        assert contents == self.contents, f"the next holder reads {contents}, not {self.contents}"


def run(cases, mounts):
    """Calls each case with each mount, ends its processes, and exits. RAFTFS_CASE selects the cases with that word."""
    global _rival
    has_failed = False
    for case, mount in itertools.product(cases, mounts):
        if os.getenv("RAFTFS_CASE", "") not in case.__name__:
            continue
        try:
            _rival = Process()
            case(mount)
        except Exception as error:
            has_failed = True
            lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename != __file__]
            print(f"FAILED: {case.__name__} on {mount}, lines {lines}: {type(error).__name__}: {error}", flush=True)
        for process in _processes:
            process.kill()
        while _processes:
            process = _processes.pop()
            process.end()
            os.close(process.pidfd)
            _connections.pop().close()
    sys.exit(has_failed)
