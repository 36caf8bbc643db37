#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# Random calls on new files leave what they leave on a local disk, as a second mount sees it after the close. Before that,
# it may lag behind in mode and owners only while it sees an empty private file.
. "$(dirname "$0")/lib.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to give files away"
command -v python3 >/dev/null || skip "no python3"
unset RAFTFS_WRITEBACK RAFTFS_GUESTS
cluster_start 1
cluster_mount "$T/a" && cluster_mount "$T/b" && mkdir a/d local || fail "mount"
PYTHONPATH=$top/tests/lib python3 -B - "$(by_tier 400 6000)" <<'PY' || fail "the files differ"
import os, random, sys
from new_files import mode_as_acl

rng = random.Random(os.environ["RAFTFS_SEED"])
os.umask(0)
ACL = "system.posix_acl_access"
MODES = 0o600, 0o600, 0o400, 0o700, 0o640, 0o644, 0o666, 0o755, 0o1644, 0o2755, 0o4755


def draw():
    """A call, as its name and its arguments after the descriptor."""
    def time():
        return rng.randrange(1, 10**18)
    mode, size = rng.choice(MODES), rng.choice((1, 100, 5000, 70000, 200000))
    return rng.choice(3 * [
        ("pwrite", rng.randbytes(size), rng.choice((0, 50, 66000))),
        ("fchmod", mode),
        ("fchown", rng.choice((0, 5, 7)), rng.choice((-1, 0, 6))),
        ("utime", time(), time()),
        ("setxattr", ACL, mode_as_acl(mode)),
    ] + [("fchown", -1, 8), ("ftruncate", size), ("fsync",), ("utime",), ("setxattr", "user.x", b"1"), ("setxattr", ACL, b""),
         ("fstat",), ("link",), ("rename",)])


def run(top, fd, name, call, *args):
    if call in ("link", "rename"):
        getattr(os, call)(f"{top}/{name}", f"{top}/{name}+")
    elif call == "utime" and args:
        os.utime(fd, ns=args)
    else:
        getattr(os, call)(fd, *args)


def head(file):
    s = os.stat(file)
    return oct(s.st_mode), s.st_uid, s.st_gid


def all_of(file):
    """Only times that were set can be compared, and those are before 2002."""
    s = os.stat(file)
    return head(file), s.st_size, s.st_nlink, [min(t, 10**18) for t in (s.st_atime_ns, s.st_mtime_ns)]


lags = 0
for number in range(int(sys.argv[1])):
    name, mode, calls = str(number), rng.choice((0o600, 0o600, 0o700, 0o400, 0o644)), []
    ours, theirs = (os.open(f"{top}/{name}", os.O_CREAT | os.O_EXCL | os.O_RDWR, mode) for top in ("a/d", "local"))
    for call in [("pwrite", b"first", 0)] * (rng.random() < 0.9) + [draw() for _ in range(rng.randrange(8))]:
        calls.append([arg for arg in call if not isinstance(arg, bytes)])
        what = f"file {number}, made with {mode:o}, after {calls}"
        run("a/d", ours, name, *call)
        run("local", theirs, name, *call)
        name += "+" * (call[0] in ("link", "rename"))
        if call[0] == "fstat":
            assert all_of(ours) == all_of(theirs), f"{what}: {all_of(ours)} is not {all_of(theirs)}"
        elif rng.random() < 0.3:
            s = os.stat(f"b/d/{name}")
            if (oct(s.st_mode), s.st_uid, s.st_gid) != head(theirs):
                assert s.st_size == 0 and not s.st_mode & 0o7077, f"{what}: the second mount sees {s}"
                lags += 1
    expected = all_of(theirs), os.pread(theirs, 1 << 20, 0)
    os.close(ours)
    os.close(theirs)
    assert all_of(f"b/d/{name}") == expected[0], f"{what}: {all_of(f'b/d/{name}')} is not {expected[0]}"
    with open(f"b/d/{name}", "rb") as file:
        assert file.read() == expected[1], f"{what}: the data differs"
assert lags > 0, "no change was buffered"
PY
unmount "$T/a" && unmount "$T/b" || fail "unmount"
