#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# The kernel keeps the attributes of a directory between the files that its own mount makes there. Still it shows
# each of these changes, and a right that another mount takes is gone at once.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
[ "$(id -u)" = 0 ] || skip "needs another user"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" -o allow_other || fail "mount b"
cat >fill.py <<'PY'
import itertools, os, time

def kept(fd):
    os.fstat(fd)
    return os.getxattr(fd, "raftfs.kept") == b"1"

print("-- a new directory is kept at the first look, and again after each file")
end = time.monotonic() + 30
for n in itertools.count():
    os.mkdir(f"b/{n}")
    here = os.open(f"b/{n}", os.O_RDONLY)
    if kept(here) and all(os.mknod(f"f{i}", dir_fd=here) or kept(here) for i in range(5)):
        break
    assert time.monotonic() < end, "the kernel keeps no directory that is being filled"

print("-- each change shows, while another process makes files there")
filler = os.fork()
if filler == 0:
    for i in itertools.count():
        os.mknod(f"g{i}", dir_fd=here)
try:
    for i in range(200):
        os.mkdir(f"d{i}", dir_fd=here)
        assert os.fstat(here).st_nlink == 3 + i, "a subdirectory is not counted"
        os.mknod(f"h{i}", dir_fd=here)
        assert os.fstat(here).st_mtime_ns >= os.stat(f"h{i}", dir_fd=here).st_mtime_ns, "the time is old"
finally:
    os.kill(filler, 9)
    os.waitpid(filler, 0)

print("-- rights")
more = itertools.count()
for mount in "a", "b", "a":
    for mode in 0o700, 0o755:
        os.mknod(f"k{next(more)}", dir_fd=here)
        end = time.monotonic() + 20
        while not kept(here):
            assert time.monotonic() < end, "the kernel does not keep the directory"
        os.chmod(f"{mount}/{n}", mode)
        os.seteuid(65534)
        may = os.access("f0", os.F_OK, dir_fd=here, effective_ids=True)
        os.seteuid(0)
        assert may == (mode == 0o755), f"mode {mode:o}, set on {mount}, does not count"
PY
python3 "$T/fill.py" || fail "fill.py"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
