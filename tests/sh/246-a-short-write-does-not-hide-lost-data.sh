#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# A flush fails in the middle of one large write(2). The kernel returns a short count in place of the error. The
# program goes on, and must still learn that bytes it has written are lost.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 400m
embedded_mount "$T/mnt" -o data="$T/small/store" && echo old >mnt/file || fail "mount"
fallocate -l $(($(df --output=avail -B 1M small | tail -n 1) - 30))M small/other || fail "fallocate"
refused() { ! mkdir "mnt/$(date +%N)" 2>/dev/null; }
wait_for 20 refused || fail "directories are still made"
has_space() { [ ! -e small/other ] && mkdir mnt/space; }
cat >writer.py <<'END'
import errno, os, sys

data = b"x" * (40 << 20)
file = os.open("mnt/file", os.O_WRONLY | os.O_TRUNC)
try:
    done = os.write(file, data)
    os.unlink("small/other")
    sys.stdin.read()  # until the node has noticed the space
    os.write(file, data[done : done + 1])
    os.close(file)
except OSError as e:
    assert e.errno == errno.ENOSPC, e
else:
    with open("mnt/file", "rb") as f:
        assert f.read() == data[: done + 1], f"all calls have succeeded, but some of {done} bytes are lost"
END
wait_for 60 has_space | { python3 writer.py; echo $? >status; rm -f small/other; }
same "$(cat status)" 0 "status of the writer"
unmount "$T/mnt" || fail "unmount"
