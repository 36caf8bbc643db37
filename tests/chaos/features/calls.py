# SPDX-License-Identifier: Apache-2.0
"""The system calls of each operation. They run in a user's process, once on a mount and once on the local directory."""
import contextlib
import ctypes
import dataclasses
import errno
import hashlib
import os
import subprocess

PUNCH_HOLE_KEEP_SIZE = 3
libc = ctypes.CDLL(None, use_errno=True)


@dataclasses.dataclass
class Outcome:
    error: str = None
    value: object = None
    synced: int = 0  # bytes that fsync has confirmed
    protected: bool = True  # neither fsync nor a child has ended the protection of old contents


outcome = Outcome()  # of the operation in progress


def run(function, *arguments):
    global outcome
    outcome = Outcome()
    try:
        outcome.value = function(*arguments)
    except OSError as e:
        outcome.error = errno.errorcode[errno.EEXIST if e.errno == errno.ENOTEMPTY else e.errno]  # POSIX allows either
    return outcome


def inside(top, function, *arguments):
    os.chdir(top)
    try:
        return function(*arguments)
    finally:
        os.chdir("/")


@contextlib.contextmanager
def opened(path, flags, mode=0o666):
    """Reports the first error, including that of close."""
    fd = os.open(path, flags, mode)
    try:
        yield fd
    except OSError:
        with contextlib.suppress(OSError):
            os.close(fd)
        raise
    os.close(fd)


def write_all(fd, data):
    while data:
        data = data[os.write(fd, data):]


def write_in_child(fd, data):
    child = subprocess.run(["/bin/cat"], input=data, stdout=fd, stderr=subprocess.PIPE, cwd="/", env={})
    for number in errno.errorcode:
        if child.stderr.decode().endswith(f": {os.strerror(number)}\n"):
            raise OSError(number, "cat")
    child.check_returncode()


def write(path, flags, offset, steps):
    """A step is ("write" or "child writes", data), or ("fsync" or "child", b"")."""
    with opened(path, os.O_WRONLY | flags) as fd:
        os.lseek(fd, offset, os.SEEK_SET)
        written = 0
        for step, data in steps:
            if step == "write":
                write_all(fd, data)
            elif step == "fsync":
                os.fsync(fd)
                outcome.synced, outcome.protected = written, False
            else:
                outcome.protected = False
                if step == "child":
                    subprocess.run(["/bin/true"], cwd="/", check=True)
                else:
                    write_in_child(fd, data)
            written += len(data)


def clone(path, source):
    with opened(source, os.O_RDONLY) as source_fd, opened(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC) as fd:
        while os.copy_file_range(source_fd, fd, 1 << 30):
            pass


def truncate(path, size):
    with opened(path, os.O_WRONLY) as fd:
        os.ftruncate(fd, size)


def punch(path, offset, length):
    with opened(path, os.O_WRONLY) as fd:
        if libc.fallocate64(fd, PUNCH_HOLE_KEEP_SIZE, ctypes.c_int64(offset), ctypes.c_int64(length)):
            raise OSError(ctypes.get_errno(), "fallocate")


def checksum(path):
    with open(path, "rb") as f:
        return hashlib.sha256(f.read()).hexdigest()


def checksum_skipping_holes(path):
    with opened(path, os.O_RDONLY) as fd:
        data, end = bytearray(os.fstat(fd).st_size), 0
        while True:
            try:
                start = os.lseek(fd, end, os.SEEK_DATA)
            except OSError as e:
                if e.errno != errno.ENXIO:
                    raise
                return hashlib.sha256(data).hexdigest()
            end = os.lseek(fd, start, os.SEEK_HOLE)
            data[start:end] = os.pread(fd, end - start, start)


def list_names(path):
    return sorted(os.listdir(path))


def symlink(path, target):
    os.symlink(target, path)


def sync(path):
    with opened(path, os.O_RDONLY) as fd:
        os.fsync(fd)


def read_text(path):
    with open(path) as f:
        return f.read()
