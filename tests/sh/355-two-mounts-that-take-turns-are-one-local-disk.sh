#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# One program does things at random to a few files, through descriptors that it keeps open on two mounts, and does
# the same on a local disk. It syncs its files before it turns to the other mount. Every call gives the same on
# both. Then again, with the mount of a guest for the second one. ROUNDS: how many calls.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
groups=0
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >turns.py <<'PY'
import collections, ctypes, errno, fcntl, mmap, os, random, sys, time, zlib

seed, rounds, keep_nothing = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]
rnd = random.Random(seed)
libc = ctypes.CDLL(None, use_errno=True)
NAMES = "f", "g"
FLAGS = (os.O_RDONLY, os.O_RDWR, os.O_RDWR, os.O_RDWR | os.O_APPEND, os.O_RDWR | os.O_TRUNC)
PUNCH_HOLE = 3
Call = collections.namedtuple("Call", "fd path other at n byte")

def amount():
    return rnd.choice((0, 1, 4096, 65536, rnd.randrange(9000), rnd.randrange(9000), rnd.randrange(3 << 19)))

def digest(data):
    return len(data), zlib.crc32(data)

def shown(st):
    return st.st_size, st.st_mode, st.st_nlink, st.st_mtime == 1

def through_mapping(c, store):
    fcntl.flock(c.fd, fcntl.LOCK_SH)
    try:
        size = os.fstat(c.fd).st_size
        if size:
            with mmap.mmap(c.fd, size, mmap.MAP_SHARED, mmap.PROT_READ | store * mmap.PROT_WRITE) as m:
                if store:
                    m[c.at % size] = c.byte
                    m.flush()
                    os.utime(c.fd)
                return digest(m[:])
    finally:
        fcntl.flock(c.fd, fcntl.LOCK_UN)

def read_by_name(c):
    with open(c.path, "rb") as f:
        return digest(f.read())

def punch(c):
    if c.at + c.n < os.fstat(c.fd).st_size:
        return libc.fallocate(c.fd, PUNCH_HOLE, ctypes.c_long(c.at), ctypes.c_long(c.n + 1)) and ctypes.get_errno()

def touching(deed):
    """For what changes the time on some filesystems only."""
    return lambda c: (deed(c), os.utime(c.fd))

DEEDS = {  # how often, and what
    "write": (8, lambda c: os.pwrite(c.fd, bytes([c.byte]) * c.n, c.at)),
    "read": (6, lambda c: digest(os.pread(c.fd, c.n, c.at))),
    "read all": (6, lambda c: digest(os.pread(c.fd, 1 << 24, 0))),
    "end": (6, lambda c: os.lseek(c.fd, 0, os.SEEK_END)),
    "cut": (2, touching(lambda c: os.ftruncate(c.fd, c.at))),
    "set back": (2, lambda c: os.utime(c.fd, (1, 1))),
    "fstat": (2, lambda c: shown(os.fstat(c.fd))),
    "stat": (2, lambda c: shown(os.stat(c.path))),
    "read by name": (2, read_by_name),
    "map": (2, lambda c: through_mapping(c, False)),
    "store": (1, lambda c: through_mapping(c, True)),
    "cut by name": (1, lambda c: (os.truncate(c.path, c.at), os.utime(c.path))),
    "allocate": (1, touching(lambda c: os.posix_fallocate(c.fd, c.at, c.n + 1))),
    "punch": (1, touching(punch)),
    "chmod": (1, lambda c: os.fchmod(c.fd, 0o600 | c.byte & 0o44)),
    "link": (1, lambda c: os.link(c.path, c.other)),
    "rename": (1, lambda c: os.rename(c.path, c.other)),
    "unlink": (1, lambda c: os.unlink(c.path)),
}

def outcome(deed, call):
    try:
        return deed(call)
    except OSError as e:
        return errno.errorcode[e.errno]

def opened(mount, name, flags):
    return [os.open(f"{top}/{name}", flags | os.O_CREAT, 0o644) for top in (mount, "local")]

def let_the_kernel_keep(fd):
    until = time.monotonic() + 2
    while os.fstat(fd).st_nlink and os.getxattr(fd, "raftfs.kept") != b"1" and time.monotonic() < until:
        pass

files = {mount: [opened(mount, "f", os.O_RDWR) for _ in range(2)] for mount in "ab"}
mount, story = "a", []
for _ in range(rounds):
    if rnd.randrange(3) == 0:
        for fd, _ in files[mount]:
            os.fsync(fd)
        mount = "b" if mount == "a" else "a"
    i, (name, other) = rnd.randrange(2), rnd.sample(NAMES, 2)
    fds = files[mount][i]
    if rnd.randrange(15) == 0:
        flags = rnd.choice(FLAGS)
        story.append(f"{mount}{i}: open {name} {flags:o}")
        for fd in fds:
            os.close(fd)
        files[mount][i] = opened(mount, name, flags)
        continue
    if rnd.randrange(400) == 0 and mount not in keep_nothing:
        story.append(f"{mount}{i}: kept")
        let_the_kernel_keep(fds[0])
    what, = rnd.choices(list(DEEDS), [often for often, _ in DEEDS.values()])
    args = amount(), amount(), rnd.randrange(1, 256)
    got, wanted = (outcome(DEEDS[what][1], Call(fd, f"{top}/{name}", f"{top}/{other}", *args))
                   for fd, top in zip(fds, (mount, "local")))
    story.append(f"{mount}{i} (inode {os.fstat(fds[1]).st_ino}): {what} {name} {args}: {got}")
    if got != wanted:
        sys.exit("\n".join(story[-30:]) + f"\nbut a local disk gives {wanted}")
PY
seed=${RAFTFS_SEED:-22}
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
    say "the guest reads a change that size and time do not show"
    echo one-two >a/h && touch -d @1 a/h && exec 3<b/h || fail "open"
    same "$(head -c 4 <&3)" one- "the first half"
    echo ONE-TWO 1<>a/h && touch -d @1 a/h || fail "overwrite"
    same "$(cat <&3)" TWO "the second half"
    exec 3<&-
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
