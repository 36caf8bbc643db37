# SPDX-License-Identifier: Apache-2.0
"""Backups, and restores into a new cluster. The backup of a snapshot runs while the tree changes."""
import json
import os
import shutil
import subprocess

import calls
import quotas
import trees
import users
from cluster import HERE, Cluster, Mount, output_of
from report import PATIENCE, count, eventually, note, require

DIRECTORY = f"{HERE}/backups"
KEPT = 3


class Backups:
    def __init__(self, cluster, writeback, snapshots, faults, random):
        self.cluster, self.writeback, self.snapshots, self.faults, self.random = cluster, writeback, snapshots, faults, random
        self.trees = {}  # by the name of the backup
        self.used_snapshots = set()  # each can be backed up once
        self.process = self.snapshot = self.tree = None  # of the backup in progress

    def start(self, tree, may_use_snapshot=True):
        self.finish()
        unused = [name for name in self.snapshots.trees if name not in self.used_snapshots and may_use_snapshot]
        self.snapshot = self.random.choice([None, *unused])
        options = ["--full"] if may_use_snapshot and self.random.random() < 0.1 else []
        if self.snapshot:
            self.used_snapshots.add(self.snapshot)
            options += "--snapshot", self.snapshot
        else:
            users.as_root(calls.sync, self.writeback.top)
        self.tree = self.snapshots.trees.get(self.snapshot, tree)
        note(f"backup {options}")
        self.process = subprocess.Popen([*self.cluster.command, "backup", "--json", *options, DIRECTORY],
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        if not self.snapshot:
            self.finish()

    def finish(self):
        if not self.process:
            return
        output, errors = self.process.communicate(timeout=PATIENCE)
        kind = "backup of a snapshot" if self.snapshot else "backup"
        note(f"{kind}: {output.strip()} {errors.strip()}")
        if self.process.returncode == 0:
            self.trees[json.loads(output)["name"]] = self.tree
            self.trees = dict(sorted(self.trees.items())[-KEPT:])
            output_of("raftfsctl", "backup", "prune", "--keep", str(KEPT), DIRECTORY)
        else:  # the replicas may have given up the moment that it was reading
            require(not self.snapshot and (self.faults.node_lost or self.faults.disk_full) and not output, f"{kind}: {errors}")
        count(kind, "failed" if self.process.returncode else "ok")
        self.process = self.snapshot = None

    def restore(self, name):
        note(f"restore {name}")
        shards = str(self.cluster.query("status")["shards"])
        output_of("raftfsctl", "init", f"{HERE}/new", "--embedded", "1", "--shards", shards)
        cluster = Cluster("new", 1)
        cluster.ctl("restore", "--at", name, DIRECTORY)
        mount = Mount(cluster, "restored")
        trees.require_equal(users.as_root(trees.read, mount.top), self.trees[name], f"the restore of {name}")
        eventually(lambda: quotas.require_exact(mount.status_file("quotas"), self.trees[name]))
        mount.unmount()
        cluster.end_node(1, kill=True)
        shutil.rmtree(cluster.directory)
        os.rmdir(mount.root)
        count("restore")
