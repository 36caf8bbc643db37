#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# One program does things at random to a few files, through descriptors that it keeps open on two mounts, and does
# the same on a local disk. It syncs each write. Every call gives the same on both. Then again, with
# the mount of a guest for the second one. ROUNDS: how many calls.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
groups=0
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >turns.py <<'PY'
import errno, fcntl, mmap, os, random, sys, time, zlib

seed, rounds = int(sys.argv[1]), int(sys.argv[2])
rnd = random.Random(seed)
NAMES = "f", "g"
FLAGS = (os.O_RDONLY, os.O_RDWR, os.O_RDWR, os.O_RDWR | os.O_APPEND, os.O_RDWR | os.O_TRUNC)

def amount():
    return rnd.choice((0, 1, 4096, 65536, rnd.randrange(9000), rnd.randrange(9000), rnd.randrange(3 << 19)))

def digest(data):
    return len(data), zlib.crc32(data)

def shown(st):
    return st.st_size, st.st_mode, st.st_nlink

def synced(fd, result):
    os.fsync(fd)
    return result

def locked(fd, deed):
    fcntl.flock(fd, fcntl.LOCK_SH)
    try:
        return deed()
    finally:
        fcntl.flock(fd, fcntl.LOCK_UN)

def mapped(fd):
    size = os.fstat(fd).st_size
    if size == 0:
        return None
    with mmap.mmap(fd, size, mmap.MAP_SHARED, mmap.PROT_READ) as m:
        return digest(m[:])

def whole(path):
    with open(path, "rb") as f:
        return digest(f.read())

def write(fd, path, other, at, n, byte): return synced(fd, os.pwrite(fd, bytes([byte]) * n, at))
def cut(fd, path, other, at, n, byte): return synced(fd, os.ftruncate(fd, at))
def cut_by_name(fd, path, other, at, n, byte): return os.truncate(path, at)
def allocate(fd, path, other, at, n, byte): return synced(fd, os.posix_fallocate(fd, at, n + 1))
def set_back(fd, path, other, at, n, byte): return synced(fd, os.utime(fd, (1, 1)))
def chmod(fd, path, other, at, n, byte): return synced(fd, os.fchmod(fd, 0o600 | byte & 0o77))
def read(fd, path, other, at, n, byte): return digest(os.pread(fd, n, at))
def read_all(fd, path, other, at, n, byte): return digest(os.pread(fd, 1 << 23, 0))
def read_by_name(fd, path, other, at, n, byte): return whole(path)
def map_locked(fd, path, other, at, n, byte): return locked(fd, lambda: mapped(fd))
def end(fd, path, other, at, n, byte): return os.lseek(fd, 0, os.SEEK_END)
def fstat(fd, path, other, at, n, byte): return shown(os.fstat(fd))
def stat(fd, path, other, at, n, byte): return shown(os.stat(path))
def link(fd, path, other, at, n, byte): return os.link(path, other)
def rename(fd, path, other, at, n, byte): return os.rename(path, other)
def unlink(fd, path, other, at, n, byte): return os.unlink(path)

DEEDS = (write, read, read_all, end) * 6 + (cut, set_back, fstat, stat, read_by_name, map_locked) * 2 + (
    cut_by_name, allocate, chmod, link, rename, unlink)

def outcome(deed, *args):
    try:
        return deed(*args)
    except OSError as e:
        return errno.errorcode[e.errno]

def opened(mount, name, flags):
    fds = [os.open(f"{top}/{name}", flags | os.O_CREAT, 0o644) for top in (mount, "local")]
    os.fsync(fds[0])
    return mount, fds

def let_the_kernel_keep(fd):
    until = time.monotonic() + 2
    while os.fstat(fd).st_nlink and os.getxattr(fd, "raftfs.kept") != b"1" and time.monotonic() < until:
        pass

files, story = [opened(mount, "f", os.O_RDWR) for mount in "abab"], []
for _ in range(rounds):
    i, (name, other) = rnd.randrange(len(files)), rnd.sample(NAMES, 2)
    mount, fds = files[i]
    if rnd.randrange(15) == 0:
        flags = rnd.choice(FLAGS)
        story.append(f"{mount} {i}: open {name} {flags:o}")
        for fd in fds:
            os.close(fd)
        files[i] = opened(mount, name, flags)
        continue
    if rnd.randrange(400) == 0 and mount not in sys.argv[3:]:
        story.append(f"{mount} {i}: kept")
        let_the_kernel_keep(fds[0])
    deed, args = rnd.choice(DEEDS), (amount(), amount(), rnd.randrange(1, 256))
    got, wanted = (outcome(deed, fd, f"{top}/{name}", f"{top}/{other}", *args)
                   for fd, top in zip(fds, (mount, "local")))
    story.append(f"{mount} {i} (inode {os.fstat(fds[1]).st_ino}): {deed.__name__} {name} {args}: {got}")
    if got != wanted:
        sys.exit("\n".join(story[-25:]) + f"\nbut a local disk gives {wanted}")
PY
seed=${RAFTFS_SEED:-2}
turns() { # [MOUNT that keeps nothing]
    rm -rf local a/f a/g && mkdir local || fail "mkdir"
    python3 turns.py "$seed" "${ROUNDS:-3000}" "$@" || fail "replay: RAFTFS_SEED=$seed sh $0"
}
say "two mounts"
turns
if [ "$(printf '6.6\n%s\n' "$(uname -r)" | sort -V | head -n 1)" = 6.6 ]; then
    say "a mount and a guest"
    unmount "$T/b" && ctl cert add guest --subtree / >/dev/null || fail "a certificate"
    raftfs -o conf="$T/cluster/guest.conf" "$T/b" || fail "mount the guest"
    turns b
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
