#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/orphan
# A file that is bound elsewhere or held by O_PATH stays whole when this mount or another one replaces it, until it is
# let go. One that a kernel only has in its cache gives its space back.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/new" || fail "mount new"
RAFTFS_NO_PRUNE=1 cluster_mount "$T/old" || fail "mount old" # as before Linux 6.18
unset RAFTFS_NO_PRUNE

cat >held.py <<'PY'
import os, subprocess, sys, time
here, by = sys.argv[1:]

def is_stored(ino):
    key = "%d:I" % (ino >> 53) + "".join("\\x%02x" % byte for byte in ino.to_bytes(8, "big"))
    return subprocess.run(["raftfsctl", "-c", "cluster/admin.conf", "get", key], capture_output=True).returncode == 0

def await_reclaim(what, *inos):
    end = time.monotonic() + 30
    for ino in inos:
        while is_stored(ino):
            if time.monotonic() > end:
                sys.exit(f"{what} is never reclaimed")
            time.sleep(0.3)  # this is no wait: it polls

def save(path, text):
    with open(path + ".new", "w") as f:
        f.write(text)
    os.rename(path + ".new", path)
    return os.stat(path).st_ino

top = f"{here}-{by}"
os.makedirs(f"{by}/{top}/sub")
mine, theirs = f"{here}/{top}", f"{by}/{top}"
held = save(f"{theirs}/held", "old")
assert is_stored(held)
fd = os.open(f"{mine}/held", os.O_PATH)
os.symlink("target", f"{theirs}/symlink")
symlink = os.open(f"{mine}/symlink", os.O_PATH | os.O_NOFOLLOW)
save(f"{theirs}/held", "new")
os.unlink(f"{theirs}/symlink")

# The kernel of `here` gets these in each way that there is, and keeps them in its cache.
cached = [save(f"{theirs}/seen", ""), save(f"{mine}/made", ""), save(f"{theirs}/linked", ""), save(f"{theirs}/moved", "")]
os.stat(f"{mine}/seen")
os.link(f"{mine}/linked", f"{mine}/sub/linked")
os.rename(f"{mine}/moved", f"{mine}/sub/moved")
os.mkfifo(f"{mine}/fifo")
cached.append(os.stat(f"{theirs}/fifo").st_ino)
for name in "seen", "made", "linked", "sub/linked", "sub/moved", "fifo":
    os.unlink(f"{theirs}/{name}")
await_reclaim("a file that is only cached", *cached)

path = f"/proc/self/fd/{fd}"
assert os.fstat(fd).st_nlink == 0
assert os.readlink("", dir_fd=symlink) == "target"
with open(path, "r+") as f:
    assert f.read() == "old"
    f.write("er")
os.chmod(path, 0o600)
os.setxattr(path, "user.a", b"1")
os.truncate(path, 4)
assert (open(path).read(), os.stat(path).st_mode & 0o777, os.getxattr(path, "user.a")) == ("olde", 0o600, b"1")
assert open(f"{mine}/held").read() == "new"
os.close(fd)
await_reclaim("a file that was let go", held)
PY
pids=
for pair in "new new" "new a" "old old" "old a"; do
    # shellcheck disable=SC2086
    python3 held.py $pair &
    pids="$pids $!"
done
for pid in $pids; do wait "$pid" || fail "a file held by O_PATH"; done

if [ "$(id -u)" = 0 ]; then
    say "a bind mount keeps the old file, and what is mounted on the new one stays"
    echo old >a/conf && : >bound && echo over >over || fail "write"
    tmpfs="$tmpfs $T/bound"
    mount --bind old/conf bound || fail "mount --bind"
    echo new >a/conf.new && mv a/conf.new a/conf && mount --bind over old/conf || fail "replace"
    python3 held.py old new || fail "held.py" # meanwhile the replaced file is asked for
    same "$(cat bound old/conf)" "old
over" "the bound file and the one that is mounted on its name"
    umount bound old/conf || fail "umount"
fi
for mount in a new old; do unmount "$T/$mount" || fail "unmount $mount"; done
