# SPDX-License-Identifier: Apache-2.0
"""What sh/268 and sh/269 share: a file that is mapped, and changed only under its own locks."""
import contextlib
import fcntl
import mmap
import os
import struct

PAGE = mmap.PAGESIZE


def ofd_lock(fd, how):
    kind = {fcntl.LOCK_EX: fcntl.F_WRLCK, fcntl.LOCK_SH: fcntl.F_RDLCK, fcntl.LOCK_UN: fcntl.F_UNLCK}[how]
    fcntl.fcntl(fd, fcntl.F_OFD_SETLKW, struct.pack("hhqqi4x", kind, os.SEEK_SET, 0, 0, 0))


def byte_lock(offset):
    return lambda fd, how: fcntl.lockf(fd, how, 1, offset)


def create(path, pages=1):
    with open(path, "wb") as file:
        file.write(bytes(pages * PAGE))


class Mapped:
    def __init__(self, path, lock=fcntl.lockf):
        self.fd = os.open(path, os.O_RDWR)
        self.bytes = mmap.mmap(self.fd, 0)
        self.lock = lambda how: lock(self.fd, how)

    @contextlib.contextmanager
    def locked(self, how=fcntl.LOCK_EX):
        self.lock(how)
        yield self.bytes
        self.lock(fcntl.LOCK_UN)

    def add_one(self):
        with self.locked() as data:
            data[0] += 1

    def count(self):
        with self.locked(fcntl.LOCK_SH) as data:
            return data[0]


def in_child(call):
    if not (pid := os.fork()):
        call()
        os._exit(0)
    assert os.waitpid(pid, 0)[1] == 0
