#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# One program does things at random to a few files and directories, through descriptors that stay open on two
# mounts, and does the same on a local disk. Before it turns to the other mount it syncs the descriptors that it has
# written to, and no others. Every call gives the same on both. Then again, with the mount of a guest for the second
# one. ROUNDS: how many calls.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
groups=0
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >turns.py <<'PY'
import collections, ctypes, errno, fcntl, mmap, os, random, select, sys, time, zlib

seed, rounds, keep_nothing = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]
rnd = random.Random(seed)
libc = ctypes.CDLL(None, use_errno=True)
DIRS = "d", "e", "p/d", "p/e", "d/e"
NAMES = 4 * ["f", "g"] + [f"{d}/f" for d in DIRS]
FLAGS = (os.O_RDONLY, os.O_RDWR, os.O_RDWR, os.O_RDWR | os.O_APPEND, os.O_RDWR | os.O_TRUNC, os.O_RDWR | os.O_TRUNC)
PUNCH_HOLE = 3
Call = collections.namedtuple("Call", "fd path_fd dir_fd path other dir other_dir at n byte")
sink = os.memfd_create("sink")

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

def send(c):
    os.ftruncate(sink, 0)
    os.lseek(sink, 0, os.SEEK_SET)
    size = 0
    while n := os.sendfile(sink, c.fd, size, 1 << 24):
        size += n
    return digest(os.pread(sink, size, 0))

def in_directory(c):
    return sorted(os.listdir(c.dir_fd)), shown(os.stat("f", dir_fd=c.dir_fd))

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
    "send": (1, send),
    "cut": (2, lambda c: os.ftruncate(c.fd, c.at)),
    "empty": (2, lambda c: os.ftruncate(c.fd, 0)),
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
    "fstat of O_PATH": (1, lambda c: shown(os.fstat(c.path_fd))),
    "open of O_PATH": (1, lambda c: read_by_name(c._replace(path=f"/proc/self/fd/{c.path_fd}"))),
    "mkdir": (1, lambda c: os.mkdir(c.dir)),
    "rmdir": (1, lambda c: os.rmdir(c.dir)),
    "rename a directory": (3, lambda c: os.rename(c.dir, c.other_dir)),
    "list": (1, lambda c: sorted(os.listdir(c.dir))),
    "look into an open directory": (1, in_directory),
}

def outcome(deed, call):
    try:
        return deed(call)
    except OSError as e:
        return errno.errorcode[e.errno]

def compare(what, got, wanted):
    story.append(f"{what}: {got}")
    if got != wanted:
        sys.exit("\n".join(story[-30:]) + f"\nbut a local disk gives {wanted}")

def reopen(mount, fds, name, flags):
    """fds: one on the mount and one on the disk. They stay as they are if the name cannot be opened."""
    new = [outcome(lambda top: os.open(f"{top}/{name}", flags, 0o644), top) for top in (mount, "local")]
    compare(f"{mount}: open {name} {flags:o}", *(isinstance(fd, int) or fd for fd in new))
    if isinstance(new[0], int):
        for fd in fds:
            written.discard(fd)
            os.close(fd)
        fds[:] = new
    return fds

def let_the_kernel_keep(fd):
    until = time.monotonic() + 2
    while os.fstat(fd).st_nlink and os.getxattr(fd, "raftfs.kept") != b"1" and time.monotonic() < until:
        pass

story, written = [], set()
for top in "a", "local":
    os.mkdir(f"{top}/p")
    os.mkdir(f"{top}/d")
files = {mount: [reopen(mount, [], "f", os.O_RDWR | os.O_CREAT) for _ in range(2)] for mount in "ab"}
paths = {mount: reopen(mount, [], "f", os.O_PATH) for mount in "ab"}
dirs = {mount: reopen(mount, [], "d", os.O_DIRECTORY) for mount in "ab"}
mount = "a"
for _ in range(rounds):
    if rnd.randrange(3) == 0:
        while written:
            os.fsync(written.pop())
        mount = "b" if mount == "a" else "a"
    i, names = rnd.randrange(2), rnd.sample(NAMES, 2) + rnd.sample(DIRS, 2)
    fds = files[mount][i]
    if rnd.randrange(8) == 0:
        reopen(mount, *rnd.choice(3 * [(fds, names[0], rnd.choice(FLAGS) | os.O_CREAT)] +
                                  [(paths[mount], names[0], os.O_PATH), (dirs[mount], names[2], os.O_DIRECTORY)]))
        continue
    if rnd.randrange(400) == 0 and mount not in keep_nothing:
        story.append(f"{mount}{i}: kept")
        let_the_kernel_keep(fds[0])
    what, = rnd.choices(list(DEEDS), [often for often, _ in DEEDS.values()])
    args = amount(), amount(), rnd.randrange(1, 256)
    here, local = (Call(fds[j], paths[mount][j], dirs[mount][j], *(f"{top}/{name}" for name in names), *args)
                   for j, top in enumerate((mount, "local")))
    got, wanted = outcome(DEEDS[what][1], here), outcome(DEEDS[what][1], local)
    if what == "end" and got > wanted:  # the kernel discards an answer that an invalidation crosses, see raftfs(7)
        got = outcome(DEEDS[what][1], here)
    until = time.monotonic() + 20
    while what == "send" and got != wanted and time.monotonic() < until:  # it may lag by a second
        select.select([], [], [], 0.02)
        got = outcome(send, here)
    if mount in keep_nothing and "O_PATH" in what and got == "ESTALE" and os.fstat(local.path_fd).st_nlink == 0:
        continue  # the guest's node cannot tell where it was removed, see raftfs-guests(7)
    if what == "write":
        written.add(fds[0])
    compare(f"{mount}{i} (inode {os.fstat(fds[1]).st_ino}): {what} {names} {args}", got, wanted)
PY
seed=$RAFTFS_SEED
turns() { # [MOUNT that keeps nothing]
    rm -rf local a/f a/g a/d a/e a/p && mkdir local || fail "mkdir"
    python3 turns.py "$seed" "${ROUNDS:-$(by_tier 1000 10000)}" "$@" || fail "replay: RAFTFS_SEED=$seed sh $0"
}
# Write-back leaves out the root, and for a while whatever both mounts have used. So it gets many short games.
turns_in_new_directories() {
    python=$(python3 -c 'import sys; print(sys.executable)')
    for game in $(seq $((${ROUNDS:-$(by_tier 1000 10000)} / 30))); do
        mkdir "a/$game" "game$game" "game$game/local" && ln -s "$T/a/$game" "game$game/a" &&
            ln -s "$T/b/$game" "game$game/b" || fail "mkdir"
        (cd "game$game" && "$python" ../turns.py $((seed * 1000 + game)) 60) ||
            fail "replay: RAFTFS_WRITEBACK=$RAFTFS_WRITEBACK RAFTFS_SEED=$seed sh $0"
    done
    grep '^logged [1-9]' a/.raftfs/writeback || fail "a has logged nothing"
}
say "two mounts"
turns
! has_writeback "$T/a" || turns_in_new_directories
if [ "$(printf '6.6\n%s\n' "$(uname -r)" | sort -V | head -n 1)" = 6.6 ]; then
    say "a mount and a guest"
    unmount "$T/b" && ctl cert add guest --subtree / >/dev/null || fail "a certificate"
    raftfs -o log="$T/mounts.log" -o conf="$T/cluster/guest.conf" "$T/b" || fail "mount the guest"
    turns b
    say "the guest reads a change that size and time do not show"
    echo one-two >a/h && touch -d @1 a/h && exec 3<b/h || fail "open"
    same "$(head -c 4 <&3)" one- "the first half"
    echo ONE-TWO 1<>a/h && touch -d @1 a/h || fail "overwrite"
    same "$(cat <&3)" TWO "the second half"
    exec 3<&-
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
