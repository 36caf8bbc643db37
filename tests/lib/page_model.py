# SPDX-License-Identifier: Apache-2.0
"""page_model.py HERE THERE ROUNDS HOLDER [OVERLAY] - changes open files through two mounts, and compares with a model.

HERE and THERE are one directory on the two mounts, and OVERLAY has HERE as a lower layer. HOLDER is the pid of the
first mount, which is restarted, crashed and evicted. Each round has a new file, because many steps end the hiding of
the mtime (fs/fuse/kcache/mtime_mask.c) until the last close. For the same reason most steps are plain writes.
"""
import contextlib
import ctypes
import errno
import mmap
import os
import random
import signal
import struct
import subprocess
import sys

STEPS = 20
AT_FDCWD, STATX_MTIME, STATX_ALL, PUNCH_HOLE = -100, 0x40, 0xFFF, 3
here, there, rounds, holder, *overlays = sys.argv[1:]
rng = random.Random(int(os.environ["RAFTFS_SEED"]))
libc = ctypes.CDLL(None, use_errno=True)


def statx_mtime(path, mask):
    out = ctypes.create_string_buffer(256)
    assert libc.statx(AT_FDCWD, path.encode(), 0, mask, out) == 0, ctypes.get_errno()
    seconds, ns = struct.unpack_from("qI", out, 112)
    return seconds * 10**9 + ns


def fields(st):
    return st.st_mtime_ns, st.st_ctime_ns, st.st_size, st.st_mode, st.st_nlink


class File:
    def __init__(self, name):
        self.name, self.path = name, f"{here}/{name}"
        self.data = bytearray(rng.randbytes(rng.randrange(20_000, 300_000)))
        self.mode = 0o644
        self.other = os.open(f"{there}/{name}", os.O_RDWR | os.O_CREAT | os.O_DIRECT, self.mode)
        os.write(self.other, self.data)
        self.cached, self.direct, self.appending = (
            os.open(self.path, os.O_RDWR | flag) for flag in (0, os.O_DIRECT, os.O_APPEND))
        self.sink = os.memfd_create("sink")
        self.read()

    def close(self):
        for fd in self.other, self.cached, self.direct, self.appending, self.sink:
            with contextlib.suppress(OSError):
                os.close(fd)

    def draw_range(self):
        off = rng.randrange(len(self.data))
        return off, min(rng.choice([1, 100, 9000, 70_000]), len(self.data) - off)

    def resize(self, size):
        self.data = self.data[:size].ljust(size, b"\0")

    def put(self, fd, off, n):
        new = rng.randbytes(n)
        assert os.pwrite(fd, new, off) == n
        self.resize(max(off, len(self.data)))
        self.data[off:off + n] = new

    # Steps

    def write(self):
        self.put(self.cached, *self.draw_range())

    def extend(self):
        self.put(self.cached, len(self.data) + rng.choice([0, 0, 10, 9000]), rng.randrange(1, 9000))

    def write_direct(self):
        self.put(self.direct, *self.draw_range())

    def append(self):
        self.put(self.appending, len(self.data), rng.randrange(1, 9000))

    def write_mapped(self):
        off, n = self.draw_range()
        with mmap.mmap(self.cached, 0) as mapping:
            mapping[off:off + n] = self.data[off:off + n] = rng.randbytes(n)
            mapping.flush()

    def write_there(self):
        self.put(self.other, *self.draw_range())

    def extend_there(self):
        self.put(self.other, len(self.data), rng.randrange(1, 9000))

    def write_on_both(self):
        self.write_there()
        self.write()

    def write_there_and_restore_mtime(self):
        st = os.fstat(self.other)
        self.write_there()
        os.utime(self.other, ns=(st.st_atime_ns, st.st_mtime_ns))
        self.read()  # Without a new mtime, mappings and sendfile may lag for a second.

    def touch(self):
        os.utime(rng.choice([self.cached, self.other]), ns=(0, rng.randrange(10**18)))

    def chmod(self):
        self.mode ^= 0o100
        os.chmod(rng.choice([self.cached, self.other]), self.mode)

    def truncate(self):
        self.resize(rng.randrange(1, 300_000))
        os.truncate(self.cached, len(self.data))

    def truncate_there(self):
        self.resize(rng.randrange(1, 300_000))
        os.truncate(self.other, len(self.data))
        os.pread(self.cached, 1 << 20, 0)  # raftfs(7) allows one call to miss a smaller size.

    def allocate(self):
        self.resize(len(self.data) + rng.randrange(1, 9000))
        os.posix_fallocate(self.cached, 0, len(self.data))

    def punch(self):
        off, n = self.draw_range()
        assert libc.fallocate(self.cached, PUNCH_HOLE, ctypes.c_int64(off), ctypes.c_int64(n)) == 0
        self.data[off:off + n] = bytes(n)

    def reopen(self):
        os.close(os.open(self.path, os.O_RDONLY))

    def restart(self):
        subprocess.run(["raftfs", "--restart", os.path.dirname(here)], check=True)

    # Checks

    def compare(self, got):
        same = len(os.path.commonprefix([got, bytes(self.data)])) if got != self.data else None
        assert same is None, f"{len(got)} bytes for {len(self.data)}, equal up to {same}"

    def read(self):
        self.compare(os.pread(self.cached, 1 << 20, 0))

    def read_direct(self):
        self.compare(os.pread(self.direct, 1 << 20, 0))

    def read_mapped(self):
        with mmap.mmap(self.cached, os.fstat(self.cached).st_size, access=mmap.ACCESS_READ) as mapping:
            self.compare(mapping[:])

    def send(self):
        os.lseek(self.sink, 0, os.SEEK_SET)
        n = os.sendfile(self.sink, self.cached, 0, os.fstat(self.cached).st_size)
        self.compare(os.pread(self.sink, n, 0))

    def seek(self):
        assert os.lseek(self.cached, 0, os.SEEK_END) == len(self.data)

    def access(self):
        assert os.access(f"/proc/self/fd/{self.cached}", os.X_OK) == bool(self.mode & 0o100)

    def stat(self):
        paths = [f"{top}/{self.name}" for top in [here, *overlays]]
        calls = [lambda f=f: fields(os.stat(f)) for f in [self.cached, self.direct, *paths]]
        calls += [lambda p=p, m=m: (statx_mtime(p, m),) for p in paths for m in (STATX_MTIME, STATX_ALL)]
        seen = [call() for call in rng.sample(calls, len(calls))]
        truth = fields(os.fstat(self.other))
        assert all(each == truth[:len(each)] for each in seen), (seen, truth)

    def run(self, step):
        checks = [self.read, self.read_direct, self.read_mapped, self.send, self.seek, self.access, self.stat]
        rng.shuffle(checks)
        print(self.name, *(each.__name__ for each in [step, *checks]), flush=True)
        step(self)
        for check in checks:
            check()
        self.compare(os.pread(self.other, 1 << 20, 0))


def crash():
    server = subprocess.check_output(["pgrep", "-n", "-x", "-P", holder, "raftfs-server"])
    os.kill(int(server), signal.SIGKILL)


def evict():
    name = f"{os.uname().nodename}:{os.path.dirname(here)}"
    subprocess.run(["raftfsctl", "-c", "cluster/admin.conf", "session", "evict", "--continue", name], check=True)


def lose_write(cause):
    """A write that was not stored must not live on in the pages."""
    f = File(cause.__name__)
    f.run(File.write)
    f.write()
    f.read()
    cause()
    try:
        f.write()  # The timer may have stored the first one.
        os.fsync(f.cached)
    except OSError:
        print("the write is lost", flush=True)
        f.data = bytearray(os.pread(f.other, 1 << 20, 0))
    try:
        os.lseek(f.cached, 0, os.SEEK_SET)
        with open(f.cached, "rb", closefd=False) as whole:  # One call would stop before the first lost page.
            f.compare(whole.read())
    except OSError as e:
        assert e.errno == errno.EIO, e
    f.close()


OTHER_STEPS = [File.extend, File.write_direct, File.append, File.write_mapped, File.write_there, File.extend_there,
               File.write_on_both, File.write_there_and_restore_mtime, File.touch, File.chmod, File.truncate,
               File.truncate_there, File.allocate, File.punch, File.reopen]

for number in range(int(rounds)):
    file = File(f"f{number}")
    kinds = [File.write] * 3 + [OTHER_STEPS[number % len(OTHER_STEPS)], *rng.sample(OTHER_STEPS, 2)]
    for chosen in rng.choices(kinds, k=STEPS):
        file.run(chosen)
    file.close()

file = File("restarted")
for chosen in File.write, File.restart, File.write, File.write_there:
    file.run(chosen)
file.close()
lose_write(crash)
lose_write(evict)
