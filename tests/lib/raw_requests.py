# SPDX-License-Identifier: Apache-2.0
"""raw_requests.py RAFTFS CONF ordinary|guest: prints the replies of a serving process to a fixed script of requests.

It plays the holder (fs/fuse/restart/ipc.h) and the kernel, whose device is a socket here. Inodes and handles are
numbered as they appear, and present times show as `now`. It leaves out what depends on timing or on libfuse's version:
the time-outs of attributes and names, notifications, and the minor version.
"""

import errno
import fcntl
import mmap
import os
import select
import socket
import struct
import subprocess
import sys
import time

NAMES = """- LOOKUP FORGET GETATTR SETATTR READLINK SYMLINK - MKNOD MKDIR UNLINK RMDIR RENAME LINK OPEN READ WRITE STATFS
RELEASE - FSYNC SETXATTR GETXATTR LISTXATTR REMOVEXATTR FLUSH INIT OPENDIR READDIR RELEASEDIR FSYNCDIR GETLK SETLK SETLKW
ACCESS CREATE INTERRUPT BMAP DESTROY IOCTL POLL NOTIFY_REPLY BATCH_FORGET FALLOCATE READDIRPLUS RENAME2 LSEEK
COPY_FILE_RANGE SETUPMAPPING REMOVEMAPPING SYNCFS TMPFILE STATX""".split()
IPC_START, IPC_MOUNTED, IPC_READY, IPC_MOUNT = 1, 3, 5, 7
IPC = struct.Struct("II4Q6i600s4096s4096s")
INIT = struct.pack("5I44x", 7, 38, 1 << 20, 0x7FFFFFFF, 0x1F)
ROOT = 1
ALL = (1 << 63) - 1
PATIENCE = 120

program, conf, kind = sys.argv[1:]
numbers = {"inode": {0: 0, ROOT: 1}, "handle": {}}
pack = struct.pack


def text(*strings):
    return b"".join(s.encode() + b"\0" for s in strings)


def number(what, value):
    return f"{what}{numbers[what].setdefault(value, len(numbers[what]))}"


def moment(seconds, nanoseconds):
    return "now" if abs(seconds - time.time()) < 86400 else f"{seconds}.{nanoseconds:09}"


def show_attr(body):
    ino, size, blocks, *rest = struct.unpack_from("3Q3q10I", body)
    times = ",".join(moment(rest[i], rest[i + 3]) for i in range(3))
    return f"{number('inode', ino)} size={size} blocks={blocks} times={times} mode={rest[6]:o} rest={rest[7:]}"


def show_entry(body):
    node, generation = struct.unpack_from("2Q", body)
    return f"{number('inode', node)} generation={generation} {show_attr(body[40:])}"


def show_open(body):
    handle, flags = struct.unpack_from("QI", body)
    return f"{number('handle', handle)} flags={flags & ~2:#x}"  # FOPEN_KEEP_CACHE depends on timing


def show_statx(body):
    *head, ino, size, blocks = struct.unpack_from("2IQ3IH2x3Q", body, 32)
    times = ",".join(moment(*struct.unpack_from("qI", body, 96 + 16 * i)) for i in range(4))
    return f"{number('inode', ino)} {head} size={size} blocks={blocks} times={times} rest={body[160:].rstrip(bytes(1))}"


def show_listing(body):
    found = []
    while body:
        ino, _, length, file_type = struct.unpack_from("2Q2I", body)
        found.append(f"{body[24 : 24 + length].decode()}:{number('inode', ino)}:{file_type}")
        body = body[(24 + length + 7) // 8 * 8 :]
    return " ".join(sorted(found))


def show_init(body):
    major, _, ahead, flags, *limits, pages, _, flags2 = struct.unpack_from("4I2H2I2HI", body)
    return f"major={major} readahead={ahead} flags={flags2:#x},{flags:#x} {limits} io={pages * mmap.PAGESIZE}"


SHOW = {
    **dict.fromkeys(("LOOKUP", "MKNOD", "MKDIR", "SYMLINK", "LINK"), show_entry),
    **dict.fromkeys(("GETATTR", "SETATTR"), lambda body: show_attr(body[16:])),
    **dict.fromkeys(("CREATE", "TMPFILE"), lambda body: f"{show_entry(body)} {show_open(body[128:])}"),
    **dict.fromkeys(("OPEN", "OPENDIR"), show_open),
    "STATX": show_statx,
    "READDIR": show_listing,
    "INIT": show_init,
    "STATFS": lambda body: struct.unpack_from("3I", body, 40),
    "GETLK": lambda body: struct.unpack_from("2QI", body),
}


class Mount:
    """A serving process whose first request is `first`."""

    def __init__(self, first="INIT", body=INIT):
        self.unique, self.replies = 0, {}
        self.holder, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self.device, device = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self.holder.settimeout(PATIENCE)
        self.device.settimeout(PATIENCE)
        self.process = subprocess.Popen(
            ["raftfs-server", "-f", "-o", f"conf={conf}", "nowhere"],
            executable=program,
            close_fds=False,
            preexec_fn=lambda: os.dup2(theirs.fileno(), 3),
        )
        theirs.close()
        state = os.memfd_create("state")
        assert self.tell(IPC_START, {0: state}) == IPC_MOUNT
        unique = self.send(first, 0, body)
        if self.tell(IPC_MOUNTED, {0: state, 2: device.fileno()}) == IPC_READY:
            self.hear(first, unique)
        else:
            print(f"{first}: no mount")
        device.close()

    def tell(self, what, fds):
        paths = os.path.abspath("nowhere").encode(), os.path.abspath(conf).encode()
        message = IPC.pack(what, 0, 0, 0, 0, 0, *(fds.get(i, 0) for i in range(6)), b"", *paths)
        socket.send_fds(self.holder, [message], list(fds.values()))
        return IPC.unpack(self.holder.recv(IPC.size))[0]

    def send(self, name, node, body=b"", uid=0):
        self.unique += 2
        opcode = NAMES.index(name) if name in NAMES else name
        self.device.send(pack("2I2Q4I", 40 + len(body), opcode, self.unique, node, uid, uid, os.getpid(), 0) + body)
        return self.unique

    def receive(self):
        reply = self.device.recv(1 << 21)
        length, error, unique = struct.unpack_from("IiQ", reply)
        assert length == len(reply) and unique not in self.replies
        if unique:
            self.replies[unique] = -error, reply[16:]

    def take(self, unique):
        while unique not in self.replies:
            self.receive()
        return self.replies.pop(unique)

    def hear(self, name, unique):
        error, body = self.take(unique)
        shown = errno.errorcode[error] if error else SHOW.get(name, repr)(body)
        print(f"{name}: {shown} ({len(body)})")
        return body

    def ask(self, name, node, body=b"", uid=0):
        return self.hear(name, self.send(name, node, body, uid))

    def make(self, name, node, body):
        """Returns the inode, and the handle if there is one."""
        reply = self.ask(name, node, body)
        return struct.unpack_from("Q120xQ", reply) if len(reply) > 128 else struct.unpack_from("Q", reply)[0]

    def interrupt(self, victim):
        """Until that or the INTERRUPT has a reply. libfuse looks at an early one only when another request comes."""
        unique = self.send("INTERRUPT", 0, pack("Q", victim))
        while unique not in self.replies and victim not in self.replies:
            self.take(self.send("STATFS", ROOT))
            if select.select([self.device], [], [], 0.1)[0]:
                self.receive()
        return unique

    def end(self):
        self.process.wait(PATIENCE)
        print(f"exit status {self.process.returncode}, further replies: {self.replies}")


def setattr_in(valid, size=0, seconds=0, nanoseconds=0, mode=0, uid=0):
    return pack("I4x3Q3q4I4x2I4x", valid, 0, size, 0, *[seconds] * 3, 7, nanoseconds, 0, mode, uid, uid)


def create_in(name, flags=os.O_RDWR):
    return pack("4I", flags | os.O_CREAT, 0o100666, 0o022, 0) + text(name)


def io_in(handle, offset, size):
    return pack("2Q2IQ2I", handle, offset, size, 0, 0, os.O_RDWR, 0)


def lock_in(handle, owner, lock_type, flock=0):
    return pack("4Q4I", handle, owner, 0, ALL, lock_type, os.getpid(), flock, 0)


def names(m, top):
    m.ask("LOOKUP", top, text("missing"))
    m.ask("MKDIR", top, pack("2I", 0o777, 0o027) + text("d"))
    m.ask("MKDIR", top, pack("2I", 0o777, 0) + text("d"))
    fifo = m.make("MKNOD", top, pack("4I", 0o10644, 0, 0, 0) + text("fifo"))
    m.ask("MKNOD", top, pack("4I", 0o20600, 0x12345678, 0, 0) + text("device"))
    m.ask("READLINK", m.make("SYMLINK", top, text("symlink", "../target")))
    m.ask("READLINK", fifo)
    m.ask("LINK", top, pack("Q", fifo) + text("link"))
    m.ask("RENAME", top, pack("Q", top) + text("link", "moved"))
    for flags in 1, 2, 4, 3, 1 << 20:
        m.ask("RENAME2", top, pack("Q2I", top, flags, 0) + text("moved", "symlink"))
    handle = m.ask("OPENDIR", top, bytes(8))[:8]
    m.ask("READDIR", top, handle + io_in(0, 0, 4096)[8:])
    m.ask("READDIRPLUS", top, handle + io_in(0, 0, 4096)[8:])
    m.ask("FSYNCDIR", top, handle + bytes(8))
    m.ask("RELEASEDIR", top, handle + bytes(16))
    for name in "d", "moved", "missing":
        m.ask("UNLINK", top, text(name))
        m.ask("RMDIR", top, text(name))
    m.send("FORGET", fifo, pack("Q", 1))
    m.send("BATCH_FORGET", 0, pack("2I2Q", 1, 0, fifo, 1))


def attributes(m, top):
    node = m.make("MKNOD", top, pack("4I", 0o100644, 0, 0, 0) + text("attributes"))
    limit = ALL // 10**9 - 1
    for seconds in 0, 1234567890, -1, -1234567890, limit, limit + 1, -limit, -limit - 1, ALL, -ALL - 1:
        m.ask("SETATTR", node, setattr_in(0x30, seconds=seconds, nanoseconds=999999999))
    m.ask("GETATTR", node, bytes(16))
    m.ask("STATX", node, pack("2IQ2I", 0, 0, 0, 0, 0xFFF))
    m.ask("LOOKUP", top, text("attributes"))
    m.ask("SETATTR", node, setattr_in(0x1B0))
    m.ask("SETATTR", node, setattr_in(0xF, size=5000, mode=0o100640, uid=1000))
    m.ask("SETATTR", node, setattr_in(0x8, size=ALL))
    m.ask("ACCESS", node, pack("2I", 4, 0), uid=1001)
    m.ask("STATFS", node)
    for flags in 2, 0, 1:
        m.ask("SETXATTR", node, pack("4I", 5, flags, 0, 0) + text("user.a") + b"value")
    for size in 0, 1, 100:
        m.ask("GETXATTR", node, pack("2I", size, 0) + text("user.a"))
        m.ask("LISTXATTR", node, pack("2I", size, 0))
    for _ in range(2):
        m.ask("REMOVEXATTR", node, text("user.a"))


def files(m, top):
    node, handle = m.make("CREATE", top, create_in("file"))
    m.ask("CREATE", top, create_in("file", os.O_EXCL))
    m.ask("WRITE", node, io_in(handle, 3, 5) + b"hello")
    m.ask("WRITE", node, io_in(handle, 100, 40000) + b"x" * 40000)
    m.ask("FSYNC", node, pack("Q2I", handle, 0, 0))
    for offset in 0, 40095, 50000:
        m.ask("READ", node, io_in(handle, offset, 10))
    for mode in 0, 3, 8:
        m.ask("FALLOCATE", node, pack("3Q2I", handle, 4, 2, mode, 0))
    for whence in os.SEEK_DATA, os.SEEK_HOLE, 99:
        m.ask("LSEEK", node, pack("2Q2I", handle, 0, whence, 0))
    m.ask("FLUSH", node, pack("Q8xQ", handle, 1))
    m.ask("GETATTR", node, pack("2IQ", 1, 0, handle))
    unnamed, other = m.make("TMPFILE", top, create_in("/"))
    m.ask("COPY_FILE_RANGE", node, pack("7Q", handle, 1, unnamed, other, 0, 5, 0))
    m.ask("LINK", top, pack("Q", unnamed) + text("named"))
    m.ask("IOCTL", node, pack("Q24x", handle))
    m.ask("POLL", node, pack("Q16x", handle))
    m.ask("BMAP", node, bytes(16))
    m.ask("RELEASE", unnamed, pack("Q16x", other))
    m.ask("RELEASE", node, pack("Q16x", handle))
    for flags in os.O_RDONLY, os.O_WRONLY | os.O_APPEND, os.O_RDWR | os.O_TRUNC:
        m.ask("RELEASE", node, m.ask("OPEN", node, pack("2I", flags, 0))[:8] + bytes(16))
    m.ask("GETATTR", node, bytes(16))


def locks(m, top):
    node, first = m.make("CREATE", top, create_in("locked"))
    (second,) = struct.unpack_from("Q", m.ask("OPEN", node, pack("2I", os.O_RDWR, 0)))
    for flock in 0, 1:
        m.ask("SETLK", node, lock_in(first, 1, fcntl.F_WRLCK, flock))
        m.ask("GETLK", node, lock_in(second, 2, fcntl.F_RDLCK))
        m.ask("SETLK", node, lock_in(second, 2, fcntl.F_RDLCK, flock))
        waiter = m.send("SETLKW", node, lock_in(second, 2, fcntl.F_WRLCK, flock))
        while waiter not in m.replies:
            m.replies.pop(m.interrupt(waiter), None)
        m.hear("SETLKW", waiter)
        waiter = m.send("SETLKW", node, lock_in(second, 2, fcntl.F_WRLCK, flock))
        m.ask("SETLKW", node, lock_in(first, 1, fcntl.F_UNLCK, flock))
        m.hear("SETLKW", waiter)
        m.ask("SETLK", node, lock_in(second, 2, fcntl.F_UNLCK, flock))
    m.hear("INTERRUPT", m.interrupt(1 << 40))


def mistakes(m, top):
    for name in "", ".", "..", "a/b", "n" * 256:
        m.ask("LOOKUP", top, text(name))
        m.ask("MKDIR", top, pack("2I", 0o777, 0) + text(name))
    m.ask("GETXATTR", top, pack("2I", 9, 0) + text("user." + "n" * 256))
    m.ask("GETATTR", 0x7654321, bytes(16))
    m.ask("STATFS", top, b"too long")
    m.ask("LOOKUP", top, text("one", "too many"))
    if kind == "guest":  # libfuse would read past their end
        m.ask("ACCESS", top, bytes(7))
        m.ask("FSYNCDIR", top)
    m.ask("INIT", 0, INIT)
    for opcode in 0, 7, 19, "SETUPMAPPING", "REMOVEMAPPING", "SYNCFS", 53, 63, 64, 4096, *range(8192, 8208), 2**32 - 1:
        m.ask(opcode, top, bytes(64))
    if kind == "guest":  # libfuse does not reply
        m.ask("NOTIFY_REPLY", top, bytes(40))


def main():
    m = Mount()
    top = m.make("MKDIR", ROOT, pack("2I", 0o755, 0) + text(kind))
    for part in names, attributes, files, locks, mistakes:
        print(f"-- {part.__name__}")
        part(m, top)
    m.ask("DESTROY", 0)
    m.process.terminate()
    m.end()
    print("-- the short INIT of Linux 5.15, and half a header")
    m = Mount(body=pack("4I", 7, 34, 1 << 17, 0x3FFFFFFF))
    m.device.send(bytes(20))
    m.end()
    print("-- a wrong length")
    m = Mount()
    m.device.send(pack("2I2Q4I", 41, NAMES.index("STATFS"), 100, ROOT, 0, 0, 0, 0))
    m.end()
    print("-- no INIT")
    Mount("STATFS", b"").end()


main()
