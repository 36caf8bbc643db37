#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# restart.sh [INODES [OPEN [ROUNDS]]] - how long programs wait while a mount is upgraded or recovers from a crash:
# empty, and with a million inodes in the kernel's cache and 10,000 open files. sh/273 prints the pause under load.
. "$(dirname "$0")/../lib/bench.sh"
. "$top/tests/lib/restart.sh"
inodes=${1:-1000000} open=${2:-10000} rounds=${3:-5}
cluster_start 1
await_level cluster
mount_kind writeback
mount_kind plain
for _ in $(seq $((4 * rounds))); do expect_restart; done
python3 - "$inodes" "$open" "$rounds" <<'PY' || fail "the measurement"
import os, resource, signal, statistics, subprocess, sys, time
from pathlib import Path

inodes, n_open, rounds = map(int, sys.argv[1:])
resource.setrlimit(resource.RLIMIT_NOFILE, (n_open + 100,) * 2)

def server():
    return int(Path("plain/.raftfs/restarts").read_text().split()[1])

def measure(state):
    """From the command or the signal until the next process has answered a read from the cluster."""
    for how in "upgrade", "crash":
        seconds = []
        for _ in range(rounds):
            old, begin = server(), time.monotonic()
            if how == "upgrade":
                subprocess.run(["raftfs", "--restart", "plain"], check=True)
            else:
                os.kill(old, signal.SIGKILL)
            assert server() != old and Path("plain/probe").read_text() == "probe"
            seconds.append(time.monotonic() - begin)
        print(f"{state}\t{how}\tmedian {statistics.median(seconds):.2f} s\tlongest {max(seconds):.2f} s", flush=True)

Path("plain/probe").write_text("probe")
measure("empty")
for i in range(inodes):
    if i % 1000 == 0:
        os.makedirs(f"writeback/tree/{i // 1000}")
    os.mknod(f"writeback/tree/{i // 1000}/{i}")
subprocess.run(["fusermount3", "-u", "writeback"], check=True)
for directory in os.scandir("plain/tree"):
    for entry in os.scandir(directory):
        entry.stat()
files = [os.open(f"plain/tree/{i // 1000}/{i}", os.O_RDWR) for i in range(0, inodes, inodes // n_open)[:n_open]]
measure(f"{inodes} inodes, {n_open} open")
for fd in files:
    os.fsync(fd)
PY
unmount plain || fail "unmount"
