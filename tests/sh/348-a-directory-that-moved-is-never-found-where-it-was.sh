#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# The kernel of a mount keeps the names of directories, so a path through them costs one request. Another
# mount renames, removes and replaces such a directory: the next look shows that. Each mount looks at a
# tree of its own, for after a change it keeps no names for a while.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
for mount in a b c d; do cluster_mount "$T/$mount" || fail "mount $mount"; done
tmpfs_mount "$T/b/b/x/other" 1M
cat >look.py <<'PY'
import ctypes, os, time
libc = ctypes.CDLL(None, use_errno=True)

def asked(mount, path):
    before = int(os.getxattr(mount, "raftfs.asked"))
    os.stat(path)
    return int(os.getxattr(mount, "raftfs.asked")) - before - 1

# Returns when the kernel has just been given the names on the way to this directory.
def wait_for_names(mount, path):
    end = time.monotonic() + 20
    while time.monotonic() < end:
        if [asked(mount, path) > 0 for look in range(3)] == [False, True, False]:
            return
    raise SystemExit(f"{mount} is asked for each name of {path}")

def change(mount, how):
    top = f"a/{mount}"
    os.makedirs(f"{top}/x/y")
    os.mkdir(f"{top}/x/new")
    old = os.stat(f"{mount}/{mount}/x/y").st_ino
    wait_for_names(mount, f"{mount}/{mount}/x/y")
    how(f"{top}/x/y", f"{top}/x/new")
    try:
        if os.stat(f"{mount}/{mount}/x/y").st_ino == old:
            raise SystemExit(f"{mount} finds the directory where it was")
    except FileNotFoundError:
        pass
    return old

def rename(old, new):
    os.rename(old, new + "/moved")

def remove(old, new):
    os.rmdir(old)

def exchange(old, new):
    if libc.renameat2(-100, old.encode(), -100, new.encode(), 2) < 0:
        raise OSError(ctypes.get_errno(), "renameat2")

moved = change("b", rename)
assert os.stat("b/b/x/new/moved").st_ino == moved
change("c", remove)
assert os.listdir("c/c/x") == ["new"]
moved = change("d", exchange)
assert os.stat("d/d/x/new").st_ino == moved

# As a package manager does: what is made under one name moves to another.
for i in range(50):
    os.makedirs("a/packages/.new/lib")
    open("a/packages/.new/lib/text", "w").write(str(i))
    os.rename("a/packages/.new", f"a/packages/{i}")
    assert open(f"b/packages/{i}/lib/text").read() == str(i)
    assert not os.path.exists("b/packages/.new")
PY
python3 look.py || fail "look.py"
mountpoint -q b/b/x/other || fail "what is mounted below the mount point is gone"
umount b/b/x/other
for mount in a b c d; do unmount "$T/$mount" || fail "unmount $mount"; done
