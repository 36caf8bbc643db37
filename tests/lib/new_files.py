# SPDX-License-Identifier: Apache-2.0
"""new_files.py - what the tests of a new file's buffered attributes share."""
import os
import struct

THEN = 1_700_000_000
PRIVATE, COMPLETE = "600 0:0 0", "600 5:6 {}"


def mode_as_acl(mode):
    """The access ACL by which cp -a sets a mode."""
    entries = (1, mode >> 6), (4, mode >> 3), (32, mode)
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", tag, bits & 7, -1) for tag, bits in entries)


def start(path, size=4):
    fd = os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600)
    os.write(fd, os.urandom(size))
    return fd


def set_all(fd):
    os.utime(fd, (THEN, THEN))
    os.fchown(fd, 5, 6)
    return fd


def state(file):
    s = os.stat(file)
    return f"{s.st_mode & 0o7777:o} {s.st_uid}:{s.st_gid} {s.st_size}"


def start_buffered(name):
    """Returns plain/d/name with buffered attributes, as b shows. A mount may decline to buffer them for a while."""
    for _ in range(5000):
        fd = set_all(start(f"plain/d/{name}"))
        if state(f"b/d/{name}") == PRIVATE:
            return fd
        os.close(fd)
        os.unlink(f"plain/d/{name}")
    raise AssertionError("no change is buffered")


def expect_complete(path, size=4):
    got = state(path), os.stat(path).st_mtime
    assert got == (COMPLETE.format(size), THEN), f"{path} has {got}"


def close(fd):
    """Returns the errno, or 0."""
    try:
        os.close(fd)
    except OSError as e:
        return e.errno
    return 0
