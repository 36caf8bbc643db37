# SPDX-License-Identifier: Apache-2.0
"""Programs that keep numbered versions of a file: by write and rename, in git, and on ext4 in a loop file."""
import contextlib
import ctypes
import errno
import fcntl
import glob
import mmap
import os
import struct
import subprocess
import time

from program import MBIT, OWNER, Error, Program, Wrong, expect, overwrite, run, sync, tell


def version(number):
    return b"%09d\n" % number * (1, 300, 2000, 7000, 15000)[number % 5]


def number_of(contents):
    if not contents[:9].isdigit() or contents != version(int(contents[:9])):
        raise Wrong(f"the file is no whole version: {len(contents)} bytes, {contents[:20]} ... {contents[-20:]}")
    return int(contents[:9])


def write_version(path, number):
    with open(path, "wb") as f:
        f.write(version(number))


class Script(Program):
    """Each step stands for a new process, which remembers nothing."""

    def check(self):
        self.seen[OWNER] = 0
        return super().check()


class Rename(Script):
    """Half of the saves are `program >file.new && mv file.new file`, without an fsync or a check of the close."""

    def create(self):
        write_version(f"{self.data}/file", 0)

    def start(self):
        self.directory = self.data

    def read(self):
        try:
            with open(f"{self.directory}/file", "rb") as f:
                if self.random.random() < 0.5:
                    os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                return [number_of(f.read())]
        except FileNotFoundError as e:
            raise Wrong("the file is gone") from e

    def save(self, number, syncs):
        path, rest = f"{self.directory}/file", version(number)
        fd = os.open(f"{path}.new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        try:
            while rest:
                rest = rest[os.write(fd, rest[:50000]):]
                self.exposed(f"with {len(rest)} bytes to write, and {'an' if syncs else 'no'} fsync", 0.2 if rest else 0.8)
            if syncs:
                os.fsync(fd)
        finally:
            with contextlib.suppress(OSError):
                os.close(fd)
        os.rename(f"{path}.new", path)
        self.exposed("after the rename")
        if syncs:
            sync(self.directory)
        return syncs

    def commit(self, number):
        return self.save(number, syncs=self.random.random() < 0.5)

    def damage(self):
        overwrite(f"{self.directory}/file", 100, bytes(10))


class Bulk(Script):
    """Keeps the links full, also while a fault strikes. It verifies each version while it writes the next."""

    rests = False
    BLOCKS = min(max(MBIT // 4, 4), 64)  # about two seconds of a link

    def block(self, number, index):
        """A MiB, each of whose pages names its version and place."""
        return b"".join(struct.pack("QII", number, index, page) * 256 for page in range(256))

    def open_uncached(self):
        try:
            f = open(f"{self.data}/file", "rb")
        except FileNotFoundError as e:
            raise Wrong("the file is gone") from e
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return f

    def verified_blocks(self, number):
        """Yields the index of each block once it has read it."""
        with self.open_uncached() as f:
            for index in range(self.BLOCKS):
                wanted = self.block(number, index)
                expect(f.read(len(wanted)) == wanted, True, f"block {index} of version {number} is as it was written")
                yield index
            expect(f.read(1), b"", "the end of the file")

    def save(self, number, indexes):
        with open(f"{self.data}/file.new", "wb") as f:
            for index in indexes:
                f.write(self.block(number, index))
                if self.is_aimed_at():
                    tell("exposed", f"after block {index}")
            f.flush()
            os.fsync(f.fileno())
        os.rename(f"{self.data}/file.new", f"{self.data}/file")
        sync(self.data)

    def create(self):
        self.save(0, range(self.BLOCKS))

    def read(self):
        with self.open_uncached() as f:
            return [struct.unpack("Q", f.read(8))[0]]

    def commit(self, number):
        self.save(number, self.verified_blocks(number - 1))
        return True

    def audit(self):
        list(self.verified_blocks(self.read()[OWNER]))

    def damage(self):
        overwrite(f"{self.data}/file", 3000000, bytes(10))


class Git(Script):
    def git(self, *arguments):
        return run("git", *arguments, cwd=self.data)

    def create(self):
        self.git("init", "--template=", "--initial-branch=main")
        for setting in ("core.fsync", "all"), ("maintenance.auto", "false"):
            self.git("config", *setting)
        write_version(f"{self.data}/file", 0)
        self.git("add", "file")
        self.git("commit", "-m", "0")

    def start(self):
        for directory in ".git", ".git/refs/heads":
            for lock in glob.glob(f"{self.data}/{directory}/*.lock"):
                os.unlink(lock)

    def read(self):
        return [number_of(self.git("cat-file", "blob", "main:file"))]

    def commit(self, number):
        if self.random.random() < 0.1:
            self.git("repack", "-adn", "--window=0")
        write_version(f"{self.data}/file", number)
        with subprocess.Popen(("git", "commit", "-qam", str(number)), cwd=self.data, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as git:
            time.sleep(self.random.uniform(0, 0.1))
            self.exposed("while git commits")
            output = git.stdout.read()
        if git.returncode:
            raise Error(f"git commit: {output.decode(errors='replace')}")
        sync(f"{self.data}/.git/refs/heads")  # git does not sync its last rename
        return True

    def audit(self):
        """git calls an object that it cannot read corrupt. So damage shows as an error that never ends."""
        self.git("fsck", "--strict", "--no-dangling")

    def damage(self):
        name = self.git("rev-parse", "main:file").decode().strip()
        overwrite(f"{self.data}/.git/objects/{name[:2]}/{name[2:]}", 10, b"damage")


LOOP_CONFIGURE, LOOP_CTL_GET_FREE, LO_FLAGS_AUTOCLEAR = 0x4C0A, 0x4C82, 4
FSOPEN, FSCONFIG, FSMOUNT = 430, 431, 432  # on all architectures
FSCONFIG_SET_STRING, FSCONFIG_CMD_CREATE = 1, 6


def attach_loop(path):
    """Returns the open device. losetup would stat the files of all loop devices, and hang at a stopped mount."""
    with open("/dev/loop-control", "rb") as control, open(path, "r+b", 0) as image:
        while True:
            device = open(f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}", "r+b", 0)
            try:
                fcntl.ioctl(device, LOOP_CONFIGURE, struct.pack("I56xI240x", image.fileno(), LO_FLAGS_AUTOCLEAR))
                return device
            except OSError as e:
                if e.errno != errno.EBUSY:
                    raise


def has_loop(path):
    for name in glob.glob("/sys/block/loop*/loop/backing_file"):
        with contextlib.suppress(OSError), open(name) as f:
            if f.read().strip() == path:
                return True
    return False


def syscall(*arguments):
    result = ctypes.CDLL(None, use_errno=True).syscall(*arguments)
    if result < 0:
        raise Error(f"mount: {os.strerror(ctypes.get_errno())}")
    return result


def mount_ext4(path):
    """Returns a descriptor of the root. The mount has no mount point, so it ends with the process at the latest."""
    with attach_loop(path) as device:
        context = syscall(FSOPEN, b"ext4", 0)
        try:
            syscall(FSCONFIG, context, FSCONFIG_SET_STRING, b"source", device.name.encode(), 0)
            syscall(FSCONFIG, context, FSCONFIG_CMD_CREATE, None, None, 0)
            return syscall(FSMOUNT, context, 0, 0)
        finally:
            os.close(context)


class Ext4(Rename):
    root = None

    def create(self):
        run("mkfs.ext4", "-q", "-b", "4096", "-N", "64", "-e", "remount-ro", "-E", "lazy_itable_init=0",
            f"{self.data}/image", "12M")
        self.start()
        self.save(0, syncs=True)
        os.close(self.root)

    def start(self):
        """As at a boot, e2fsck may make only those repairs that need no administrator."""
        image = f"{self.data}/image"
        while has_loop(image):
            time.sleep(0.05)
        tell("e2fsck", run("e2fsck", "-fp", "image", allowed=(0, 1), cwd=self.data).decode(errors="replace"))
        self.root = mount_ext4(image)
        self.directory = f"/proc/self/fd/{self.root}"

    def read(self):
        if self.root is None:
            self.start()
        return super().read()

    def commit(self, number):
        # O_DIRECT takes these blocks to the image at once, and without a flush.
        written = self.random.randbytes(16384)
        fd = os.open(f"{self.directory}/direct{number % 3}", os.O_RDWR | os.O_CREAT | os.O_DIRECT, 0o644)
        with open(fd, "r+b", 0), mmap.mmap(-1, len(written)) as aligned:
            aligned[:] = written
            size = os.pwrite(fd, aligned, 0)
            self.exposed("after a direct write", 0.6)
            if self.random.random() < 0.5:
                os.preadv(fd, [aligned], 0)
                expect(aligned[:size] == written[:size], True, "a direct read gives what was just written")
        return self.save(number, syncs=True)

    def unmount(self):
        root, self.root = self.root, None
        if root is not None:
            os.close(root)

    def audit(self):
        self.unmount()
        self.start()

    def damage(self):
        self.unmount()
        run("debugfs", "-w", "-R", "clri /", f"{self.data}/image")
