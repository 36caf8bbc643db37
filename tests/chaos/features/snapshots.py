# SPDX-License-Identifier: Apache-2.0
"""Takes, reads and removes snapshots, and checks their lists of changes."""
import os
import shutil

import calls
import trees
import users
from cluster import HERE
from report import count, note, require

MOST = 3


def expected_changes(old, new):
    """The lines that a list of changes must have."""
    def lines(tree):
        return {path + "/" * entry.is_dir: entry for path, entry in tree.items()}

    def visible(entry):
        acls = {name: value for name, value in entry.xattrs.items() if name.startswith("system.")}
        return (entry.mode, entry.uid, entry.gid, acls) if entry.is_dir else entry

    old, new = lines(old), lines(new)
    return ({f"- {path}" for path in old.keys() - new.keys()} | {f"+ {path}" for path in new.keys() - old.keys()}
            | {f"M {path}" for path in old.keys() & new.keys() if visible(old[path]) != visible(new[path])})


class Snapshots:
    def __init__(self, cluster, mounts, comparison, faults, random):
        """`mounts` are the ordinary and the write-back mount."""
        self.cluster, self.mounts, self.comparison, self.faults, self.random = cluster, mounts, comparison, faults, random
        self.trees = {}  # by name, oldest first
        self.numbers = {}  # by name: that of the last operation before it
        self.serial = 0

    def take(self):
        self.serial += 1
        name, mount = f"s{self.serial}", self.random.choice([None, *self.mounts])
        if not (mount and mount.has_writeback):
            users.as_root(calls.sync, self.mounts[1].top)
        if mount:
            error = users.attempt(0, os.mkdir, f"{mount.root}/.snap/{name}").error
        else:
            result = self.cluster.try_ctl("snapshot", "take", name)
            error = result.returncode and ("ENOSPC" if "nearly full" in result.stderr else result.stderr)
        note(f"snapshot {name} through {mount.name if mount else 'raftfsctl'}: {error or 'ok'}")
        require(not error or (error == "ENOSPC" and self.faults.disk_full), f"taking snapshot {name}: {error}")
        count("snapshot: take", error or "ok")
        if error:
            return
        previous = list(self.trees)[-1:]
        self.trees[name], self.numbers[name] = self.comparison.tree, self.comparison.number
        trees.build(f"{HERE}/local/.snap/{name}/tree", self.comparison.tree)
        if previous:
            self.compare_changes(self.random.choice(list(self.trees)[:-1]), name)

    def compare_changes(self, old, new):
        """`new` was just taken. A file that was touched may be listed even if it is as before."""
        mount = self.random.choice(self.mounts)
        lines = users.as_root(calls.read_text, f"{mount.top}/.snap/{old}..{new}").splitlines()
        required = expected_changes(self.trees[old], self.trees[new])
        optional = {f"M {path}" for path, number in self.comparison.touched.items()
                    if number > self.numbers[old] and path in self.trees[old] and path in self.trees[new]}
        missing, unexpected = required - set(lines), set(lines) - required - optional
        require(not missing and not unexpected and len(lines) == len(set(lines)),
                f"{old}..{new} on {mount.name} lacks {sorted(missing)}, has {sorted(unexpected)}, or repeats a line")
        count("snapshot: list changes")

    def compare(self, name):
        mount = self.random.choice(self.mounts)
        trees.require_equal(users.as_root(trees.read, f"{mount.top}/.snap/{name}"), self.trees[name],
                            f"snapshot {name} on {mount.name}")
        count("snapshot: compare")

    def remove(self, name):
        self.compare(name)
        note(f"remove snapshot {name}")
        users.as_root(os.rmdir, f"{self.random.choice(self.mounts).root}/.snap/{name}")
        shutil.rmtree(f"{HERE}/local/.snap/{name}")
        del self.trees[name], self.numbers[name]
        count("snapshot: remove")

    def step(self, in_use):
        """Takes or removes one, but none of `in_use`."""
        unused = [name for name in self.trees if name not in in_use]
        if len(self.trees) < MOST:
            self.take()
        elif unused:
            self.remove(self.random.choice(unused))

    def require_listed(self):
        listed = [s["name"] for s in self.cluster.query("snapshot", "list")["snapshots"] if s["kind"] != "job"]
        require(listed == list(self.trees), f"the snapshots are {listed} instead of {list(self.trees)}")
