#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# Three machines overwrite one record at once, in a directory that has reached its quota, and then on a full disk. Each write
# succeeds, as it does alone, and the record is that of one of them.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
command -v setfattr >/dev/null || skip "no setfattr"
tmpfs_mount cluster 900m
groups=2
cluster_start 1
await_shards
cluster_mount "$T/a" && writeback_mount b || fail "mount"
ctl cert add guest --subtree / >/dev/null && guest_mount guest || fail "mount a guest"
mkdir a/d || fail "mkdir"
for n in 0 1 2 3; do head -c 3M /dev/urandom >a/d/$n || fail "write"; done

cat >race.py <<'PY'
import concurrent.futures, os, sys, threading

MIB = 1 << 20
RECORD = MIB - 4096  # Linux splits a guest's write that touches more than 256 pages of memory
MOUNTS = "a", "b", "guest"
start = threading.Barrier(len(MOUNTS))

def put(path, text):
    with open(path, "r+b", 0) as f:
        start.wait()
        assert os.pwrite(f.fileno(), text, MIB) == RECORD
        os.fsync(f.fileno())

with concurrent.futures.ThreadPoolExecutor(len(MOUNTS)) as pool:
    for n in range(int(sys.argv[1])):
        texts = [os.urandom(RECORD) for _ in MOUNTS]
        list(pool.map(put, [f"{m}/d/{n % 4}" for m in MOUNTS], texts))
        with open(f"a/d/{n % 4}", "rb") as f:
            if os.pread(f.fileno(), RECORD, MIB) not in texts:
                sys.exit(f"the records have mixed in round {n}")
PY
is_refused() { dd if=/dev/urandom of="$1" bs=1M count=100 oflag=append conv=notrunc,fsync 2>&1 | grep -q "$2"; }

say "at the quota"
setfattr -n raftfs.quota.bytes -v 12M a/d && wait_for 30 is_refused a/d/more "quota exceeded" || fail "set a quota"
"$python" race.py "$(by_tier 8 100)" || fail "at the quota"

say "on a full disk"
fallocate -l $(($(df -m --output=avail cluster | tail -n 1) - 100))M cluster/other && wait_for 30 is_refused a/more "No space" ||
    fail "fill the disk"
"$python" race.py "$(by_tier 8 40)" || fail "on a full disk"
