#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs
# A guest's read(2) pins the pages of its buffer. If those are mapped from a file and are dropped meanwhile, the data is lost.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/kv" && mkdir kv/home || fail "mount"
for name in guest neighbor; do
    ctl cert add $name --subtree /home >/dev/null && guest_mount $name || fail "mount the guest $name"
done

cat >pages.py <<'END'
import ctypes, fcntl, mmap, os, time

PAGE = mmap.PAGESIZE

def create(name, size=4 * PAGE):
    fd = os.open(f"guest/{name}", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, size)
    mapping = mmap.mmap(fd, 0)
    mapping.madvise(mmap.MADV_RANDOM)
    return fd, mapping

def change(path, byte):
    with open(path, "r+b") as f:
        f.write(bytes([byte]))

def await_byte(mapping, byte):
    deadline = time.monotonic() + 60
    while mapping[0] != byte:
        assert time.monotonic() < deadline, "the mapping stays old"
        os.sched_yield()

def await_poll():  # of three rounds, the second has begun and ended within this call
    _, mapping = create("canary")
    for _ in range(3):
        byte = mapping[0] + 1
        change("kv/home/canary", byte)
        await_byte(mapping, byte)

def pin(mapping):  # the pipe refers to the first page itself
    out, into = os.pipe()
    iovec = (ctypes.c_size_t * 2)(ctypes.addressof(ctypes.c_char.from_buffer(mapping)), 1)
    assert ctypes.CDLL(None).vmsplice(into, iovec, ctypes.c_size_t(1), 0) == 1
    return out

def is_mapped(pinned, mapping):
    mapping[0] += 1
    return os.read(pinned, 1) == mapping[:1]

def lock(fd):
    fcntl.lockf(fd, fcntl.LOCK_EX, 1)
    fcntl.lockf(fd, fcntl.LOCK_UN, 1)

def write_both_ways(fd, mapping):
    os.pwrite(fd, b"w", 2 * PAGE)
    mapping[PAGE] += 1
    mapping.flush()
END

python3 - <<'END' || fail "what the mount does itself leaves a pinned page in its file"
from pages import *

actions = {
    "nothing": lambda fd, mapping: None,
    "write": write_both_ways,
    "append": lambda fd, mapping: os.write(appender, b"a"),
    "punch": lambda fd, mapping: mapping.madvise(mmap.MADV_REMOVE, 2 * PAGE, PAGE),
    "lock": lambda fd, mapping: (write_both_ways(fd, mapping), lock(fd)),
    "stat": lambda fd, mapping: os.stat("guest/stat"),
    "open": lambda fd, mapping: open("guest/open").close(),
}
appender = os.open("guest/append", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
files = {}
for name, act in actions.items():
    fd, mapping = create(name)
    files[name] = pin(mapping), mapping
    act(fd, mapping)
await_poll()
dropped = [name for name, file in files.items() if not is_mapped(*file)]
assert not dropped, f"dropped after: {dropped}"
END

python3 - <<'END' || fail "a file that is read into a mapping arrives whole"
from pages import *

MIB = 1 << 20
with open("guest/source", "wb") as f:
    f.write(b"s" * MIB)
source = os.open("guest/source", os.O_RDONLY)
fd, mapping = create("copy", 48 * MIB)
mapping.madvise(mmap.MADV_NORMAL)
for at in range(0, len(mapping), MIB):
    assert os.preadv(source, [memoryview(mapping)[at:at + MIB]], 0) == MIB
    mapping.flush(at, MIB)
with open("kv/home/copy", "rb") as f:
    assert f.read().count(b"s") == len(mapping)
END

for other in kv/home neighbor; do
    python3 - $other <<'END' || fail "a change through $other shows in a mapping, also between the mount's own"
import sys
from pages import *

fd, mapping = create("shared")
for refresh in (lambda: lock(fd), lambda: os.fstat(fd), lambda: open("guest/shared").close(),
                lambda: await_byte(mapping, byte)):
    byte = mapping[0] + 1
    write_both_ways(fd, mapping)
    change(f"{sys.argv[1]}/shared", byte)
    write_both_ways(fd, mapping)
    refresh()
    assert mapping[0] == byte
END
done
for name in guest neighbor; do unmount "$T/$name" || fail "unmount $name"; done
