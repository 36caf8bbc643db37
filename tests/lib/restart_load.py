# SPDX-License-Identifier: Apache-2.0
"""restart_load.py upgrade|crash COUNT HOLDER MOUNT SECOND - restarts a mount in place while programs use it.

HOLDER is the process of MOUNT. SECOND is another mount of the same files, or the same one. No call may fail, except
with EIO on MOUNT around a crash. Every workload must make progress between two restarts. Prints the pauses.
"""
import contextlib
import errno
import multiprocessing
import os
import random
import signal
import statistics
import subprocess
import sys
import time

import restart_workloads as workloads

PATIENCE = 120

how, count, holder, mount, second = sys.argv[1:]
seed = os.environ["RAFTFS_SEED"]
processes = multiprocessing.get_context("fork")
crashing, stopping = processes.RawValue("b"), processes.RawValue("b")
longest_call = processes.RawValue("d")
waits = []


class Probe(workloads.Workload):
    """Times a call that the mount answers by itself."""

    def step(self, n):
        fd, begin = self.open(), time.monotonic()
        os.close(os.dup(fd))
        longest_call.value = max(longest_call.value, time.monotonic() - begin)


def crash_explains(error):
    """Once a write-back log is lost, lookups show what the cluster has, so a new name may be gone."""
    if error.errno == errno.ENOENT and os.path.basename(mount) == "writeback":
        with open(f"{mount}/.raftfs/writeback") as f:
            return ["state", "lost"] in (line.split()[:2] for line in f)
    return error.errno == errno.EIO


class Worker(processes.Process):
    def __init__(self, number, kind, here, there):
        super().__init__(name=f"{kind.__name__} {number} on {os.path.basename(here)}", daemon=True)
        self.workload = kind(f"{here}/{directory}/{kind.__name__}", f"{there}/{directory}/{kind.__name__}")
        self.may_fail = here == mount
        self.steps, self.errors = processes.RawValue("q"), processes.RawValue("q")

    def run(self):
        random.seed(f"{seed} {self.name}")
        while not stopping.value:
            try:
                self.workload.step(self.steps.value + 1)
            except OSError as e:
                if not (self.may_fail and crashing.value and crash_explains(e)):
                    raise
                self.errors.value += 1
                with contextlib.suppress(OSError):
                    self.workload.close()
            self.steps.value += 1
            time.sleep(random.uniform(0, 0.01))  # or the quick workloads take all processors
        all_stopped.wait()
        self.workload.check()


def await_steps():
    """Until each worker has ended a step. Around a crash that must be one that it begins from now on."""
    begin = time.monotonic()
    for worker, goal in [(w, w.steps.value + 1 + crashing.value) for w in workers]:
        while worker.steps.value < goal:
            assert all(w.is_alive() for w in workers), "a workload has failed"
            assert time.monotonic() < begin + PATIENCE, f"{worker.name} hangs"
            time.sleep(0.005)
    waits.append(time.monotonic() - begin)


def kill_server(other_than=None):
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        pid = subprocess.run(["pgrep", "-nxP", holder, "raftfs-server"], capture_output=True).stdout
        if pid and pid != other_than:
            time.sleep(random.uniform(0, 0.05))
            os.kill(int(pid), signal.SIGKILL)
            return pid
    sys.exit("there is no serving process")


def crash(most):
    """Sometimes kills the successor too, while it starts. Returns the number of kills."""
    kills, pid = min(most, random.choice((1, 1, 1, 2))), None
    crashing.value = True
    for _ in range(kills):
        pid = kill_server(other_than=pid)
    await_steps()
    if os.path.basename(mount) != "guest":
        os.setxattr(mount, "raftfs.writeback", b"resume")
        await_steps()
    crashing.value = False
    return kills


def upgrade():
    time.sleep(random.uniform(0, 0.05))
    subprocess.run(["raftfs", "--restart", mount], check=True, timeout=PATIENCE)
    return 1


random.seed(seed)
directory = f"{how}-{os.path.basename(mount)}"
os.mkdir(f"{mount}/{directory}")
on_both = [workloads.Appends, workloads.Flocks, workloads.RecordLocks]
on_first = on_both + [Probe, workloads.BufferedWrites, workloads.Renames, workloads.DelegatedLock]
if how == "upgrade":
    on_both += [workloads.Sqlite]
    on_first += [workloads.SqliteWal, workloads.Exerciser, workloads.Git] + [workloads.Fsx] * ("FSX" in os.environ)
places = [(kind, mount, second) for kind in on_both + on_first] + [(kind, second, mount) for kind in on_both]
workers = [Worker(number, *place) for number, place in enumerate(places)]
all_stopped = processes.Barrier(len(workers))
for w in workers:
    w.start()
try:
    await_steps()
    left, pauses = int(count), []
    while left:
        longest_call.value = 0
        left -= upgrade() if how == "upgrade" else crash(left)
        await_steps()
        pauses.append(longest_call.value)
    stopping.value = True
    for w in workers:
        w.join(PATIENCE)
        assert w.exitcode == 0, f"{w.name} has failed"
except Exception as failure:
    # An ordinary exit would wait for workers that hang in the mount.
    print(f"{failure!r}", file=sys.stderr, flush=True)
    os._exit(1)
print(f"{sum(w.steps.value for w in workers)} steps, {sum(w.errors.value for w in workers)} with EIO; "
      f"pause: median {statistics.median(pauses):.2f} s, longest {max(pauses):.2f} s; "
      f"longest wait for a step: {max(waits):.1f} s of {PATIENCE}")
