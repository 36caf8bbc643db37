#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data fs/file fs/fuse
# The node is stopped until the writes have arrived, so that the counts do not depend on the scheduler.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"

cluster_start 1
mount_kind second

cat >program.py <<'END'
import mmap, os, signal, sys, time
from concurrent.futures import ThreadPoolExecutor

kind, node, server = sys.argv[1], int(sys.argv[2]), sys.argv[3]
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

def is_waiting(thread):
    try:
        with open(f"/proc/{server}/task/{thread}/stat") as f:
            return f.read().rpartition(")")[2].split()[0] == "S"
    except OSError:
        return False

def have_arrived():
    """A new mount starts a thread for each request that waits."""
    threads = os.listdir(f"/proc/{server}/task")
    return len(threads) > WRITES and all(map(is_waiting, threads))

before = commits()
with ThreadPoolExecutor(WRITES) as pool:
    os.kill(node, signal.SIGSTOP)
    if kind == "mapped":
        calls = [pool.submit(os.fsync, fd)]
    else:
        calls = [pool.submit(os.pwrite, fd, b"n", offset) for offset in offsets]
    deadline = time.monotonic() + 10
    while not have_arrived() and time.monotonic() < deadline:
        time.sleep(0.05)
    os.kill(node, signal.SIGCONT)
for call in calls:
    call.result()
count = commits() - before
print(count, "commits for", WRITES, "writes")
assert count <= WRITES // 2
assert open(f"second/{kind}", "rb").read().count(b"n") == WRITES
END

shares_commits() {
    mount_kind plain
    python3 program.py "$1" "$(node_pid 1)" "$(server_pid "$T/plain")" || fail "the $1 file"
    unmount "$T/plain" || fail "unmount"
}

say "the pages of a mapping"
shares_commits mapped

printf '6.9\n%s\n' "$(uname -r)" | sort -VC || exit 0
say "direct writes to a new file and to an old one"
touch second/old || fail "touch"
shares_commits new
shares_commits old
