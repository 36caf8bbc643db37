#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/cache
# Two processes read an open file without a pause, so the kernel often takes an answer to them that is older than
# the one to a third. That one still reads what another mount has just written. One node makes the writes quick.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
groups=0
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >look.py <<'PY'
import os, signal, sys

ROUNDS = 1500

def look(name, step):
    a, b = os.open(f"a/{name}", os.O_RDWR | os.O_CREAT), os.open(f"b/{name}", os.O_RDONLY)
    readers = []
    for _ in range(2):
        readers.append(os.fork())
        while readers[-1] == 0:
            os.pread(b, 8, 0)
    old = 0
    try:
        for i in range(ROUNDS):
            os.pwrite(a, b"%8d" % i, i * step)
            os.fsync(a)
            old += os.pread(b, 8, i * step) != b"%8d" % i
    finally:
        for pid in readers:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
    print(f"{name}: {old} of {ROUNDS} are old")
    return old

sys.exit(look("overwritten", 0) + look("growing", 8) > 0)
PY
python3 look.py || fail "look.py"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
