#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# Processes of one mount have a file open: one writes to it without a pause, the other one reads what another
# mount has written. It reads that, whether it takes a lock, maps the file, or does nothing of the kind.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >look.py <<'PY'
import fcntl, mmap, os, signal, sys

PAGE = 4096
ROUNDS = 60

def record(i):
    return b"%8d" % i

def write(f, at, i):
    os.pwrite(f, record(i), at)
    os.fsync(f)

def under_lock(lock):
    def read(f, at):
        lock(f, fcntl.LOCK_SH)
        seen = os.pread(f, 8, at)
        lock(f, fcntl.LOCK_UN)
        return seen
    return read

def mapped(f, at):
    fcntl.flock(f, fcntl.LOCK_SH)
    with mmap.mmap(f, 8, mmap.MAP_SHARED, mmap.PROT_READ) as m:
        seen = m[at:at + 8]
    fcntl.flock(f, fcntl.LOCK_UN)
    return seen

def without(f, at):
    return os.pread(f, 8, at)

def within(i):
    return 0

def grows(i):
    return (2 + i) * PAGE - 4

def look(how, read, place):
    with open("a/f", "wb") as new:
        new.write(bytes(2 * PAGE))
    a, b = os.open("a/f", os.O_RDWR), os.open("b/f", os.O_RDWR)
    writer = os.fork()
    if writer == 0:
        while True:
            os.pwrite(a, b"x", PAGE)
    old = 0
    try:
        for i in range(1, ROUNDS):
            read(a, place(i))
            write(b, place(i), i)
            old += read(a, place(i)) != record(i)
    finally:
        os.kill(writer, signal.SIGKILL)
        os.waitpid(writer, 0)
    os.close(a)
    os.close(b)
    print(f"{how}: {old} of {ROUNDS} are old")
    return old

def look_through_old_mapping():
    """The mapping stays and nobody writes here, so only the lock makes the mount look for changes."""
    with open("b/m", "wb") as new:
        new.write(record(0))
    a, b = os.open("a/m", os.O_RDONLY), os.open("b/m", os.O_RDWR)
    old = 0
    with mmap.mmap(a, 8, mmap.MAP_SHARED, mmap.PROT_READ) as m:
        for i in range(1, ROUNDS):
            write(b, 0, i)
            fcntl.flock(a, fcntl.LOCK_SH)
            old += m[:8] != record(i)
            fcntl.flock(a, fcntl.LOCK_UN)
    print(f"mapped before the change: {old} of {ROUNDS} are old")
    return old

def look_set_back():
    """Nobody writes to the file here, and after each change it has the same time."""
    with open("b/g", "wb") as new:
        new.write(record(0))
    os.utime("b/g", (1, 1))
    a, b = os.open("a/g", os.O_RDONLY), os.open("b/g", os.O_RDWR)
    old = 0
    for i in range(1, ROUNDS):
        os.pread(a, 8, 0)
        write(b, 0, i)
        os.utime("b/g", (1, 1))
        old += os.pread(a, 8, 0) != record(i)
    print(f"with the old time: {old} of {ROUNDS} are old")
    return old

def look_cut(how, change):
    """The other mount cuts the file, and lseek(2) finds the new end."""
    a = os.open("a/h", os.O_RDWR | os.O_CREAT)
    old = 0
    for i in range(1, ROUNDS):
        os.truncate("b/h", 2 * PAGE)
        change(a, PAGE, i)
        os.truncate("b/h", i)
        old += os.lseek(a, 0, os.SEEK_END) != i
    os.close(a)
    print(f"{how}: {old} of {ROUNDS} are old")
    return max(old - 1, 0)  # after a stall one may cross the invalidation of the idle file, see raftfs(7)

def look_anew_after_cut():
    """As when a log is rotated: the other mount cuts the file, and a program opens it while the writer goes on."""
    with open("a/log", "wb") as new:
        new.write(bytes(2 * PAGE))
    a = os.open("a/log", os.O_WRONLY)
    writer = os.fork()
    while writer == 0:
        os.pwrite(a, b"x", 0)
    old = 0
    try:
        for i in range(1, ROUNDS):
            os.truncate("b/log", 2 * PAGE - i)
            f = os.open("a/log", os.O_RDONLY)
            old += len(os.read(f, 2 * PAGE)) != 2 * PAGE - i
            os.close(f)
    finally:
        os.kill(writer, signal.SIGKILL)
        os.waitpid(writer, 0)
    os.close(a)
    print(f"opened after a cut: {old} of {ROUNDS} are old")
    return old

old = look("with flock", under_lock(fcntl.flock), within)
old += look("with fcntl", under_lock(fcntl.lockf), within)
old += look("mapped", mapped, within)
old += look("at the end, with flock", under_lock(fcntl.flock), grows)
old += look("without a lock", without, within)
old += look("at the end, without a lock", without, grows)
old += look_through_old_mapping()
old += look_set_back()
old += look_cut("the end after a read", lambda f, at, i: without(f, at))
old += look_cut("the end after a write", write)
old += look_anew_after_cut()
sys.exit(old > 0)
PY
python3 look.py || fail "look.py"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
