# SPDX-License-Identifier: Apache-2.0
"""main.py SEED SECONDS - all features at once on three mounts, under faults, compared with a local directory.

sh/704 prepares the working directory. Each round has one or two faults, and ends with a comparison of everything.
"""
import collections
import os
import random
import re
import shutil
import sys
import threading
import time
import traceback

import calls
import operations
import quotas
import report
import trees
import users
from backups import Backups
from cluster import Cluster, Mount, output_of
from comparison import LOCAL, Comparison, MountDied
from faults import NODE_FAULTS, OTHER_FAULTS, Faults
from jobs import Jobs
from report import eventually, note, require
from snapshots import Snapshots

CRASHES = "kill ordinary", "kill writeback", "kill guest"
LONG_SECONDS = 600  # in such a run everything must have succeeded at least once
ROUNDS_PER_RESTORE = 15


class Run:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.cluster = Cluster("cluster", 3)
        self.ordinary, self.writeback = Mount(self.cluster, "ordinary"), Mount(self.cluster, "writeback")
        self.rows_when_empty = self.count_rows()
        self.create_tree()
        self.cluster.ctl("cert", "add", "guest", "--subtree", "/tree")
        self.mounts = self.ordinary, self.writeback, Mount(self.cluster, "guest")
        self.mount = self.ordinary  # of the last burst
        self.faults = Faults(self.cluster, self.mounts, seed)
        self.comparison = Comparison(self.ordinary, self.faults)
        self.generator = operations.Generator(self.random)
        self.snapshots = Snapshots(self.cluster, self.mounts[:2], self.comparison, self.faults, self.random)
        self.jobs = Jobs(self.mounts[:2], self.snapshots, self.faults, self.random)
        self.backups = Backups(self.cluster, self.writeback, self.snapshots, self.faults, self.random)

    def create_tree(self):
        os.mkdir(os.path.dirname(LOCAL))
        for path in LOCAL, self.ordinary.top, f"{self.ordinary.root}/results":
            users.as_root(os.mkdir, path)
            users.as_root(os.chmod, path, 0o777)
        for top in LOCAL, self.ordinary.top:
            users.as_root(calls.inside, top, operations.create_areas)
        users.as_root(calls.inside, self.ordinary.top, quotas.set_limits)
        self.await_quotas(trees.read(LOCAL))

    def await_quotas(self, tree):
        for mount in self.ordinary, self.writeback:
            eventually(lambda: quotas.require_exact(mount.status_file("quotas"), tree))

    def burst(self, mount, readers):
        """Some operations through `mount`. Their results are read through `readers`."""
        r = self.random
        self.generator.begin_burst(self.comparison.tree)
        readers = r.choice(([mount], readers))  # another reader ends a delegation
        for _ in range(r.choice((3, 10, 30))):
            snapshots = {} if mount.is_guest else self.snapshots.trees
            operation = self.generator.draw(self.comparison.tree, snapshots, self.faults.disk_full)
            self.comparison.perform(mount, operation)
            if r.random() < 0.5:
                self.comparison.compare_paths(r.choice(readers), operation.paths)

    def step(self):
        if not self.faults.disk_full or self.random.random() < 0.2:  # each mount waits before its first ENOSPC
            self.mount = self.random.choice(self.mounts)
        self.burst(self.mount, self.mounts)
        choice = self.random.random()
        if choice < 0.12:
            self.snapshots.step({self.backups.snapshot, *(job.snapshot for job in self.jobs.running)})
        elif choice < 0.18:
            self.jobs.start(self.comparison.tree)
        elif choice < 0.22:
            self.backups.start(self.comparison.tree)

    def crash(self, mount):
        """Kills the mount in the middle of its work."""
        users.as_root(calls.sync, self.writeback.top)
        self.comparison.mark_durable()
        self.count_logged()
        killer = threading.Timer(self.random.uniform(0.2, 3), mount.kill)
        killer.start()
        try:
            while True:
                self.burst(mount, [mount])
        except MountDied:
            note(f"fault: {mount.name} was killed")
        killer.join()
        self.faults.wait()
        mount.replace()
        self.comparison.compare_after_crash(mount)

    def count_logged(self):
        if int(re.search(r"^logged (\d+)", self.writeback.status_file("writeback"), re.M)[1]):
            report.counts["write-back log"]["ok"] = 1

    def round(self, kinds):
        note(f"round: {kinds}")
        self.step()
        self.faults.start([kind for kind in kinds if kind not in CRASHES])
        for mount in self.mounts:
            if f"kill {mount.name}" in kinds:
                self.crash(mount)
        while self.faults.are_active():
            self.step()
        self.step()
        self.jobs.finish_all()
        self.backups.finish()
        self.faults.recover()
        self.jobs.remove_all()
        self.comparison.compare_all(self.random.choice(self.mounts))
        self.snapshots.require_listed()
        self.await_quotas(self.comparison.tree)
        self.comparison.ceiling = quotas.Ceiling(self.comparison.tree)
        note("the quotas are exact")

    def rounds(self):
        """Yields the faults of each. Every kind comes once before any comes again, and full disks come first."""
        chosen = os.environ.get("RAFTFS_KINDS")
        while True:
            kinds = chosen.split(",") if chosen else [*NODE_FAULTS, *OTHER_FAULTS, *CRASHES]
            self.random.shuffle(kinds)
            for kind in sorted(kinds, key=lambda kind: kind != "fill all disks"):
                others = NODE_FAULTS if kind in OTHER_FAULTS else OTHER_FAULTS
                yield [kind, self.random.choice(others)] if self.random.random() < 0.4 else [kind]

    def count_rows(self):
        """Of files, by the tag of their keys (fs/schema/schema.h)."""
        return collections.Counter(re.findall(r"^\d+:([IECXLOQ])", self.cluster.ctl("scan", "--keys"), re.M))

    def require_empty(self):
        left = self.count_rows() - self.rows_when_empty
        require(not left, f"these rows are left after all was removed: {dict(left)}")
        held = self.cluster.query("snapshot", "list")["held_bytes"]
        require(held == 0, f"removed snapshots hold {held} bytes")

    def end(self):
        self.count_logged()
        for mount in self.mounts:
            self.comparison.compare_all(mount)
        self.cluster.ctl("check")
        self.backups.start(self.comparison.tree, may_use_snapshot=False)
        output_of("raftfsctl", "backup", "verify", "backups")
        self.backups.restore(max(self.backups.trees))
        for name in list(self.snapshots.trees):
            self.snapshots.remove(name)
        self.mounts[2].unmount()
        for name in "tree", "results":
            users.as_root(shutil.rmtree, f"{self.writeback.root}/{name}")
        self.writeback.unmount()
        eventually(self.require_empty)
        print(self.cluster.ctl("check"), end="")
        self.ordinary.unmount()


def main(seed, seconds):
    users.start()
    run = Run(seed)
    deadline = time.monotonic() + seconds
    for _ in range(10):
        run.step()
    for number, kinds in enumerate(run.rounds(), 1):
        print(f"-- round {number}, after {run.comparison.number} operations: {' and '.join(kinds)}", flush=True)
        run.round(kinds)
        if time.monotonic() > deadline:
            break
        if number % ROUNDS_PER_RESTORE == 0 and run.backups.trees:
            run.backups.restore(run.random.choice(list(run.backups.trees)))
    run.end()
    if seconds >= LONG_SECONDS:
        kinds = {*operations.WEIGHTS, *report.counts, "job", "backup of a snapshot", "snapshot: list changes", "write-back log"}
        never = sorted(kind for kind in kinds if not report.counts[kind]["ok"] and not kind.startswith("fault"))
        require(not never, f"these never succeeded: {never}")
        require(run.faults.refusals, "no operation was refused for a full disk")


if __name__ == "__main__":
    status = 0
    try:
        main(int(sys.argv[1]), int(sys.argv[2]))
    except Exception:
        traceback.print_exc()
        status = 1
    report.print_counts()
    sys.stdout.flush()
    users.finish()
    os._exit(status)  # without waiting for a fault's thread
