#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data fs/file fs/fuse
# The node is stopped until the writes have arrived, so that the counts do not depend on the scheduler.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"

cluster_start 1
mount_kind second

cat >program.py <<'END'
import mmap, os, signal, sys
from concurrent.futures import ThreadPoolExecutor

kind, node = sys.argv[1], int(sys.argv[2])
WRITES, PAGE = 64, mmap.PAGESIZE
fd = os.open(f"plain/{kind}", os.O_RDWR | os.O_CREAT | (0 if kind == "mapped" else os.O_DIRECT))
os.write(fd, b"o" * 2 * WRITES * PAGE)
os.fsync(fd)
offsets = range(0, 2 * WRITES * PAGE, 2 * PAGE)
if kind == "mapped":
    mapping = mmap.mmap(fd, 0)
    for offset in offsets:
        mapping[offset] = ord("n")

def commits():
    return int(os.getxattr(fd, "raftfs.requests").split(b"=")[-1])

before = commits()
with ThreadPoolExecutor(WRITES) as pool:
    os.kill(node, signal.SIGSTOP)
    if kind == "mapped":
        calls = [pool.submit(os.fsync, fd)]
    else:
        calls = [pool.submit(os.pwrite, fd, b"n", offset) for offset in offsets]
for call in calls:
    call.result()
count = commits() - before
print(count, "commits for", WRITES, "writes")
assert count <= WRITES // 2
assert open(f"second/{kind}", "rb").read().count(b"n") == WRITES
END

# A new mount starts a thread for each request that waits.
have_arrived() { [ "$(ps -L -o state= -p "$1" | grep -c S)" -gt 64 ]; }
shares_commits() {
    mount_kind plain
    python3 program.py "$1" "$(node_pid 1)" &
    program=$!
    kill_at_end $program
    wait_for 20 have_arrived "$(server_pid "$T/plain")" || fail "the writes come one at a time"
    kill -CONT "$(node_pid 1)"
    wait $program || fail "the $1 file"
    unmount "$T/plain" || fail "unmount"
}

say "the pages of a mapping"
shares_commits mapped

printf '6.9\n%s\n' "$(uname -r)" | sort -VC || exit 0
say "direct writes to a new file and to an old one"
touch second/old || fail "touch"
shares_commits new
shares_commits old
