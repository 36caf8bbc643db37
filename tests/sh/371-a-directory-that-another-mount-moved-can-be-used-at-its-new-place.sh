#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# One mount has seen a directory, or is in it, and another one moves it. Nothing runs at the same time.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >moved.py <<'PY'
import ctypes, os, sys
mount = sys.argv[1]
libc = ctypes.CDLL(None, use_errno=True)
start = os.getcwd()

def exchange(one, other):
    if libc.renameat2(-100, one.encode(), -100, other.encode(), 2) < 0:
        raise OSError(ctypes.get_errno(), "renameat2")

def a_directory_goes_to_and_fro(a, b):
    os.makedirs(f"{a}/new/d/sub")
    ino = os.stat(f"{b}/new/d").st_ino
    for to in ("done", "new") * 3:
        assert os.listdir(f"{b}/new/d/sub") == []
        os.rename(f"{a}/new/d", f"{a}/todo/d")
        os.rename(f"{b}/todo/d", f"{b}/{to}/d")
        assert os.stat(f"{b}/{to}/d").st_ino == ino
        os.rename(f"{b}/{to}/d", f"{b}/new/d")

def two_moved_directories_are_exchanged(a, b):
    for name in "d", "e":
        os.makedirs(f"{a}/new/{name}/{name}")
        os.stat(f"{b}/new/{name}")
        os.rename(f"{a}/new/{name}", f"{a}/todo/{name}")
    os.rename(f"{a}/todo/e", f"{a}/done/e")
    exchange(f"{b}/todo/d", f"{b}/done/e")
    assert (os.listdir(f"{b}/todo/d"), os.listdir(f"{b}/done/e")) == (["e"], ["d"])

def a_moved_directory_is_replaced(a, b):
    os.makedirs(f"{a}/new/d")
    os.makedirs(f"{a}/todo/e/sub")
    os.stat(f"{b}/new/d")
    os.rename(f"{a}/new/d", f"{a}/done/d")
    os.rename(f"{b}/todo/e", f"{b}/done/d")
    assert os.listdir(f"{a}/done/d") == ["sub"]

def a_process_in_it_follows_when_the_new_place_is_looked_at(a, b):
    os.makedirs(f"{a}/new/d")
    os.chdir(f"{b}/new/d")
    os.rename(f"{a}/new/d", f"{a}/todo/d")
    os.rename(f"{b}/todo/d", f"{b}/done/d")
    open("f", "w").close()
    assert os.listdir(os.path.realpath(f"{b}/done/d")) == ["f"]
    assert os.getcwd() == f"{b}/done/d" or mount == "blind"

def a_former_parent_is_found_below_the_working_directory(a, b):
    os.makedirs(f"{a}/new/d/e")
    os.chdir(f"{b}/new/d/e")
    os.rename(f"{a}/new/d/e", f"{a}/todo/e")
    os.rename(f"{a}/new/d", f"{a}/todo/e/d")
    os.mkdir("d/sub")
    assert os.listdir("d") == ["sub"]
    os.chmod(f"{a}/todo/e/d", 0o711)
    assert os.stat("d").st_mode & 0o777 == 0o711

for name, case in list(globals().items()):
    if name.startswith(("a_", "two_")):
        print("--", name.replace("_", " "), flush=True)
        for stage in "new", "todo", "done":
            os.makedirs(f"{start}/a/{mount}/{name}/{stage}")
        case(f"{start}/a/{mount}/{name}", f"{start}/{mount}/{mount}/{name}")
        os.chdir(start)
PY
python3 moved.py b || fail "moved.py"
if [ "$(id -u)" = 0 ]; then
    say "the same on a mount that cannot see which calls its programs make"
    mkdir blind
    mounts="$mounts $T/blind"
    setpriv --bounding-set -sys_ptrace raftfs -o log="$T/mounts.log" -o conf="$T/cluster/client.conf" "$T/blind" || fail "mount blind"
    python3 moved.py blind || fail "moved.py"
    unmount "$T/blind" || fail "unmount"
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
