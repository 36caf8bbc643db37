#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# What one write(2) appends lies together, though another mount appends to the same file; and a file that
# is open for appending can be mapped.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"

cat >append.py <<'PY'
import os, sys
path, byte, size = sys.argv[1], sys.argv[2].encode(), int(sys.argv[3])
fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
for _ in range(200):
    assert os.write(fd, byte * size) == size
os.close(fd)
PY
cat >torn.py <<'PY'
import sys
data, size = open(sys.argv[1], "rb").read(), int(sys.argv[2])
print(len(data) // size, sum(len(set(data[i:i + size])) != 1 for i in range(0, len(data), size)))
PY
for size in 1000 50000; do
    say "two mounts append records of $size bytes"
    python3 append.py "a/log$size" a "$size" &
    first=$!
    python3 append.py "b/log$size" b "$size" || fail "append on b"
    wait $first || fail "append on a"
    same "$(python3 torn.py "a/log$size" "$size")" "400 0" "records, and torn ones"
done

say "a file that is open for appending, or with O_DIRECT, is mapped"
cat >map.py <<'PY'
import mmap, os, sys
for flag in os.O_APPEND, os.O_DIRECT:
    fd = os.open(sys.argv[1], os.O_RDWR | flag)
    m = mmap.mmap(fd, 1000, mmap.MAP_PRIVATE, mmap.PROT_READ | mmap.PROT_WRITE)
    assert m[:4] == b"text", m[:4]
    m[:4] = b"mine"
    try:
        m = mmap.mmap(fd, 1000, mmap.MAP_SHARED, mmap.PROT_READ | mmap.PROT_WRITE)
    except OSError:
        assert tuple(map(int, os.uname().release.split(".")[:2])) < (6, 6)
        continue
    m[4:8] = b"TEXT"
    m.flush()
    assert os.pread(fd, 8, 0) == b"textTEXT", os.pread(fd, 8, 0)
    m[4:8] = b"text"
    m.close()
    os.close(fd)
PY
{ printf 'text%.0s' $(seq 250) && echo end; } >a/mapped
python3 map.py a/mapped || fail "mapping"
same "$(head -c 8 b/mapped)" texttext "what b reads"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
