#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# sendfile(2) and page faults use the kernel's pages without asking for the attributes. A web server that keeps
# its descriptor must still get what another mount has saved since, also on a mount that may only read.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
groups=0
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
ctl cert add reader --read-only >/dev/null && mkdir c || fail "a certificate"
mounts="$mounts $T/c"
raftfs -o log="$T/mounts.log" -o conf="$T/cluster/reader.conf" "$T/c" || fail "mount c"
cat >follow.py <<'PY'
import mmap, os, select, sys, time

MIB = 1 << 20
sink = os.memfd_create("sink")

def sent(fd):
    os.ftruncate(sink, 0)
    os.lseek(sink, 0, os.SEEK_SET)
    size = 0
    while n := os.sendfile(sink, fd, size, 64 * MIB):
        size += n
    return os.pread(sink, size, 0)

def save(name, contents):
    with open(f"a/{name}", "wb") as f:
        f.write(contents)
    os.utime(f"a/{name}", (1, 1))

def expect(what, look, contents):
    until = time.monotonic() + 20
    while (got := look()) != contents:
        if time.monotonic() > until:
            sys.exit(f"{what}: {len(got)} bytes that begin with {got[:8]}, not {len(contents)} with {contents[:8]}")
        select.select([], [], [], 0.005)

names = [f"f{i}" for i in range(4)]
for name in names:
    save(name, b"first")
kept = [(f"{top}/{name}", os.open(f"{top}/{name}", os.O_RDONLY)) for top in "bc" for name in names]
for size in 5, 5, 9000, 3 * MIB, 70000, 5 * MIB, MIB + 1, 0, 100:
    contents = os.urandom(size)
    for _, fd in kept:
        sent(fd)
    for name in names:
        save(name, contents)
    for path, fd in kept:
        expect(f"sendfile of {path}", lambda: sent(fd), contents)

mapping = mmap.mmap(kept[0][1], 100, mmap.MAP_SHARED, mmap.PROT_READ)
expect("a mapping", lambda: mapping[:], contents)
with open("a/f0", "r+b") as f:
    f.write(b"x" * 100)
expect("a mapping", lambda: mapping[:], b"x" * 100)
PY
python3 follow.py || fail "follow.py"
unmount "$T/a" && unmount "$T/b" && unmount "$T/c" || fail "unmount"
