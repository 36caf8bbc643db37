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
import multiprocessing, os, resource, signal, statistics, subprocess, sys, time
from pathlib import Path

BATCH = 10000
processes = multiprocessing.get_context("fork")
inodes, n_open, rounds = map(int, sys.argv[1:])
resource.setrlimit(resource.RLIMIT_NOFILE, (max(n_open, BATCH) + 1000,) * 2)

def server():
    return int(Path("plain/.raftfs/restarts").read_text().split()[1])

def pin(batch):
    """Keeps these files in the kernel's cache. O_PATH does not open them in the mount."""
    with turns:
        for first in batch[::1000]:
            for entry in os.scandir(f"plain/tree/{first // 1000}"):
                os.open(entry, os.O_PATH)
    pinned.release()
    signal.pause()

def hold_open():
    """In a process of its own: each child of the one that measures would flush them all."""
    files = [os.open(f"plain/tree/{i // 1000}/{i}", os.O_RDWR) for i in range(0, inodes, inodes // n_open)[:n_open]]
    pinned.release()
    measured.wait()
    for fd in files:
        os.fsync(fd)

def summary(seconds):
    return f"{statistics.median(seconds):.2f} s (at most {max(seconds):.2f})"

def measure(state):
    """The longest read of a small file, and the time from the command or signal until the next process has served one."""
    for how in "upgrade", "crash":
        pauses, totals = [], []
        for _ in range(rounds):
            old, begin = server(), time.monotonic()
            if how == "upgrade":
                command = subprocess.Popen(["raftfs", "--restart", "plain"])
            else:
                command = subprocess.Popen(["kill", "-KILL", str(old)])
            times, replaced = [begin], False
            while not replaced:
                assert not command.poll()
                replaced = server() != old
                assert Path("plain/probe").read_text() == "probe"
                times.append(time.monotonic())
                time.sleep(0.005)
            assert command.wait() == 0
            pauses.append(max(b - a for a, b in zip(times, times[1:])))
            totals.append(times[-1] - begin)
        print(f"{state}\t{how}\tpause {summary(pauses)}\tin all {summary(totals)}", flush=True)

Path("plain/probe").write_text("probe")
measure("empty")
for i in range(inodes):
    if i % 1000 == 0:
        os.makedirs(f"writeback/tree/{i // 1000}")
    os.mknod(f"writeback/tree/{i // 1000}/{i}")
subprocess.run(["fusermount3", "-u", "writeback"], check=True)
pinned, turns = processes.Semaphore(0), processes.Semaphore(4)
batches = [range(first, min(first + BATCH, inodes)) for first in range(0, inodes, BATCH)]
for batch in batches:
    processes.Process(target=pin, args=(batch,), daemon=True).start()
for _ in batches:
    assert pinned.acquire(timeout=600)
measured, holder = processes.Event(), processes.Process(target=hold_open, daemon=True)
holder.start()
assert pinned.acquire(timeout=600)
measure(f"{inodes} inodes, {n_open} open")
measured.set()
holder.join()
assert holder.exitcode == 0
PY
unmount plain || fail "unmount"
