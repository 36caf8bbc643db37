#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# The kernel keeps what it has read of a file when that is opened again. If another mount has written the file
# since, it is read anew, also when size and time are as before.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >look.py <<'PY'
import os, time

def asked():
    return int(os.getxattr("b", "raftfs.asked"))

def read(path):
    with open(path, "rb", buffering=0) as f:
        before = asked()
        text = f.read(1 << 20)
        return text, asked() - before > 1

def wait_until_kept(path):
    end = time.monotonic() + 20
    while read(path)[1]:
        if time.monotonic() > end:
            raise SystemExit(f"{path} is read each time")

for size in 5, 130000, 1000000:
    with open("a/f", "wb") as f:
        f.write(b"0" * size)
    st = os.stat("a/f")
    for i in range(1, 7):
        wait_until_kept("b/f")
        text = b"%d" % i * size
        fd = os.open("a/f", os.O_WRONLY)
        os.write(fd, text)
        os.close(fd)
        os.utime("a/f", ns=(st.st_atime_ns, st.st_mtime_ns))
        assert read("b/f")[0] == text, f"{size} bytes: b reads old ones"
    with open("b/f", "ab") as f: # this goes past what the kernel keeps
        f.write(b"more")
    assert read("b/f")[0] == text + b"more", "what this mount appended is missing"
PY
python3 look.py || fail "look.py"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
