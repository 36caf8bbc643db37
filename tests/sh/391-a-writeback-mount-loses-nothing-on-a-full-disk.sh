#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# The disk fills up while a write-back mount writes small files. The program gets ENOSPC, and each file whose close
# succeeded is stored. Removing files works, and so does writing once there is space again.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
tmpfs_mount cluster 700m
cluster_start 1
writeback_mount a && cluster_mount "$T/b" || fail "mount"
cat >files.py <<'PY'
"""fill DIR MIB prints how many files it wrote before ENOSPC. check DIR COUNT reads them."""
import errno, os, random, sys

command, directory = sys.argv[1:3]

def contents(n):
    return random.Random(n).randbytes(100000)

def logs():
    with open("a/.raftfs/writeback") as f:
        return int(dict(line.split() for line in f)["logged"]) >= 50

def take_space(mib_left):
    s = os.statvfs("cluster")
    with open("cluster/other", "wb") as f:
        os.posix_fallocate(f.fileno(), 0, s.f_bavail * s.f_frsize - (mib_left << 20))

def store(path, data):
    """Returns False after ENOSPC. If close has reported that, it also creates the file `close-failed`."""
    try:
        f = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        try:
            while data:
                data = data[os.write(f, data):]
        finally:
            try:
                os.close(f)
            except OSError:
                open("close-failed", "w").close()
                raise
    except OSError as e:
        if e.errno != errno.ENOSPC:
            raise
        return False
    return True

if command == "check":
    for n in range(int(sys.argv[3])):
        with open(f"{directory}/{n}", "rb") as f:
            if f.read() != contents(n):
                sys.exit(f"file {n} differs")
    sys.exit()
os.mkdir(directory)
for n in range(7000):
    # A node that is short of space grants no delegation, so the disk fills only once the mount has one.
    if not os.path.exists("cluster/other") and logs():
        take_space(int(sys.argv[3]))
    if not store(f"{directory}/{n}", contents(n)):
        print(n)
        sys.exit()
sys.exit("700 MB went into as much")
PY
written=$("$python" files.py fill a/d "$(by_tier 170 300)") || fail "filling the disk"
say "full after $written files"
has_logged a
sync a || fail "sync on a full disk"
rm "a/d/$((written - 1))" && sync a || fail "rm on a full disk"
# If ENOSPC came at a close, that one file has lost its writes, and is marked until it is removed.
[ ! -e close-failed ] || rm "a/d/$written" || fail "rm of the file that found no space"
! grep -i lost a/.raftfs/health || fail "the mount reports a loss"
"$python" files.py check b/d $((written - 1)) || fail "what was acknowledged"

say "space comes back"
rm cluster/other
wait_for 30 mkdir a/new || fail "no directory can be created"
history run a/later 200 && history check b/later 200 || fail "operations after that"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
