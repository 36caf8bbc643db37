#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# While a process writes several pages at once, another one reads the first of them. Whatever the kernel has
# made of that, the writer then reads what it has written, and a process that has mapped the file sees it, too: a
# mapping asks for nothing. userfaultfd(2) stops write(2) between two pages.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
[ -w /dev/userfaultfd ] || skip "no /dev/userfaultfd to write to"
embedded_mount "$T/mnt" || fail "mount"
cat >look.py <<'PY'
import ctypes, fcntl, mmap, os, struct, sys, threading, time

PAGE = mmap.PAGESIZE
NEW, API, REGISTER, COPY = 0xAA00, 0xC018AA3F, 0xC020AA00, 0xC028AA03  # linux/userfaultfd.h
MISSING = 1

faults = fcntl.ioctl(os.open("/dev/userfaultfd", os.O_RDWR), NEW, os.O_CLOEXEC)
fcntl.ioctl(faults, API, struct.pack("QQQ", 0xAA, 0, 0))


class Write(threading.Thread):
    """Of some pages, all with this letter. It stops before the last one until it is told to end."""

    def __init__(self, f, letter, pages, at):
        super().__init__(daemon=True)
        size = pages * PAGE
        self.memory = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
        self.memory[:size - PAGE] = letter * (size - PAGE)
        self.last = ctypes.addressof(ctypes.c_char.from_buffer(self.memory)) + size - PAGE
        self.page = ctypes.create_string_buffer(letter * PAGE)
        fcntl.ioctl(faults, REGISTER, struct.pack("QQQQ", self.last, PAGE, MISSING, 0))
        self.run = lambda: os.pwrite(f, self.memory, at)
        self.start()
        os.read(faults, 32)

    def end(self):
        fcntl.ioctl(faults, COPY, struct.pack("QQQQq", self.last, ctypes.addressof(self.page), PAGE, 0, 0))
        self.join()


def first(f):
    return os.pread(f, 1, 0)


def crossed(name):
    """A file whose first page was read while it was written."""
    with open(name, "wb") as old:
        old.write(b"o" * 2 * PAGE)
    f = os.open(name, os.O_RDWR)
    mapping = mmap.mmap(f, PAGE, prot=mmap.PROT_READ)
    write = Write(f, b"n", 2, 0)
    other = os.open(name, os.O_RDONLY)  # now the kernel forgets the first page
    print("another one reads", first(other))
    write.end()
    return f, mapping


_, mapped = crossed("mnt/mapped")
end = time.monotonic() + 10
while mapped[:1] != b"n":
    if time.monotonic() > end:
        sys.exit("the mapping shows " + str(mapped[:1]))

f, _ = crossed("mnt/f")
growing = Write(f, b"g", 1, 2 * PAGE)  # until this ends the kernel believes no size and no time
seen = first(f)
growing.end()
print("the writer reads", seen)
sys.exit(seen != b"n")
PY
python3 look.py || fail "look.py"
unmount "$T/mnt" || fail "unmount"
