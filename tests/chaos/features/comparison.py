# SPDX-License-Identifier: Apache-2.0
"""Does each operation on a mount and on the local directory, and judges the difference."""
import dataclasses
import os
import time

import calls
import leftovers
import quotas
import trees
import users
from cluster import HERE
from leftovers import Attempt
from report import count, note, require

LOCAL = f"{HERE}/local/tree"
LOSS_SECONDS = 1  # of a write-back mount, in raftfs(7)


class MountDied(Exception):
    pass


class Comparison:
    """Between operations, `tree` is what the local directory has and what each mount must show."""

    def __init__(self, ordinary, faults):
        self.ordinary, self.faults = ordinary, faults
        self.tree = trees.read(LOCAL)
        self.ceiling = quotas.Ceiling(self.tree)
        self.number = 0  # of the last operation
        self.touched = {}  # by path: the number of the last operation that may have changed it
        self.unsynced = []  # the attempts at one of which a crash of the mount in use may leave the tree
        self.mark_durable()

    def mark_durable(self):
        self.unsynced = [Attempt(self.tree, self.tree)]

    def adopt(self, tree):
        if trees.differences(tree, self.tree):
            trees.build(LOCAL, tree)
            self.tree = trees.read(LOCAL)

    def perform_locally(self, operation):
        before = self.tree
        outcome = users.attempt(operation.uid, calls.inside, LOCAL, operation.function, *operation.arguments)
        if operation.paths:
            stale = {before[path].inode for path in operation.paths if path in before}
            self.tree = trees.read(LOCAL, {e.inode: e.data for e in before.values() if e.is_file and e.inode not in stale})
        self.number += 1
        for tree in before, self.tree:
            for path in operation.paths:
                below = [name for name in tree if operation.function is os.rename and name.startswith(path + "/")]
                self.touched.update(dict.fromkeys(trees.names_of(tree, path) + below, self.number))
        return outcome

    def perform(self, mount, operation):
        began, before = time.monotonic(), self.tree
        got = users.attempt(operation.uid, calls.inside, mount.top, operation.function, *operation.arguments)
        ended = time.monotonic()
        wanted = self.perform_locally(operation)
        note(f"{self.number} {mount.name}: {operation}: {got.error or 'ok'}"
             + (f", locally {wanted.error or 'ok'}" if got.error != wanted.error else "")
             + (f" after {ended - began:.1f} s" if ended - began > 1 else ""))
        attempt = Attempt(before, self.tree, operation, got.synced, ended)
        self.unsynced[-1] = attempt
        if got.synced or (operation.kind == "sync" and not got.error):
            self.unsynced = [attempt]
        elif operation.kind in ("create", "mkdir") and not got.error:
            self.unsynced = [a for a in self.unsynced if a.ended >= began - LOSS_SECONDS]
        count(operation.kind, "mount killed" if got.error and mount.killed else got.error or "ok")
        try:
            if got.error and mount.killed:
                raise MountDied
            self.judge(mount, attempt, got, wanted)
        finally:
            self.ceiling.add(before, attempt.after)
        if mount.has_writeback:
            self.unsynced = self.unsynced[-1000:] + [Attempt(self.tree, self.tree)]
        else:
            self.mark_durable()

    def judge(self, mount, attempt, got, wanted):
        operation, before, after = attempt.operation, attempt.before, attempt.after
        what = f"operation {self.number} on {mount.name}, {operation},"
        crosses_quotas = len({quotas.quota_of(path) for path in operation.paths}) > 1
        if got.error == wanted.error:
            require(got.value == wanted.value, f"{what} gave {got.value} instead of {wanted.value}")
            require(got.error or not crosses_quotas, f"{what} crossed the border of a quota")
            require(operation.kind == "chown" or not quotas.must_refuse(before, after), f"{what} ignored a quota")
            return
        interrupted = got.error == "EIO" and mount.is_guest and self.faults.node_lost
        must_restore = operation.partial == "rewrite" and got.protected and not interrupted
        if got.error == "EDQUOT" and operation.paths:
            path = operation.paths[0]
            # While a group is unreachable, a mount counts with the usage that it has read last.
            stale = self.faults.node_lost and quotas.quota_of(path)
            explained = stale or self.ceiling.may_be_exceeded(path, before, after)
            must_restore = must_restore and not stale and not self.ceiling.may_be_exceeded(path, before, before)
        else:
            explained = interrupted or (got.error == "EXDEV" and crosses_quotas) or (
                got.error == "ENOSPC" and self.faults.disk_full and operation.paths)
        require(explained, f"{what} gave {got.error or 'no error'}, but {wanted.error or 'no error'} on the local disk")
        self.faults.refusals += got.error == "ENOSPC"
        if operation.partial:  # or a later fsync would report this loss
            for _ in range(3):  # a guest may lose its next node before the fsync
                if users.attempt(0, calls.sync, f"{mount.top}/{operation.paths[0]}").error != "EIO":
                    break
        left = self.read_changes(self.ordinary if mount.is_guest else mount, attempt, whole=interrupted)
        require(leftovers.is_allowed(attempt, left, interrupted, must_restore), "\n".join(
            [f"{what} gave {got}, and left neither the old state:", *trees.differences(left, before),
             "nor " + ("any other, because the old one must be restored" if must_restore else "a part of the new one:"),
             *trees.differences(left, after)]))
        if must_restore:
            count(f"rewrite refused: {got.error}")
        self.adopt(left)

    def read(self, mount, function, *arguments):
        """Returns None if a guest has lost its node meanwhile."""
        outcome = users.attempt(0, function, mount.top, *arguments)
        if outcome.error and mount.killed:
            raise MountDied
        if outcome.error == "EIO" and mount.is_guest and self.faults.node_lost:
            return None
        require(not outcome.error, f"reading {arguments or 'the tree'} on {mount.name}: {outcome.error}")
        return outcome.value

    def read_changes(self, mount, attempt, whole):
        """The tree after an attempt. Unless `whole`, only its paths are read; `compare_all` sees the rest later."""
        if whole:
            return self.read(mount, trees.read)
        tree, paths = dict(attempt.before), attempt.operation.paths
        part = self.read(mount, trees.read_paths, paths)
        for path in paths:
            if path not in part:
                tree.pop(path, None)
            elif path not in tree:
                tree[path] = dataclasses.replace(part[path], inode=-1)
            else:
                tree.update(dict.fromkeys(trees.names_of(tree, path), dataclasses.replace(part[path], inode=tree[path].inode)))
        return tree

    def compare_paths(self, mount, paths):
        part = self.read(mount, trees.read_paths, paths)
        if part is not None:
            wanted = {path: self.tree[path] for path in paths if path in self.tree}
            trees.require_equal(part, wanted, f"after operation {self.number}, {mount.name}")

    def compare_all(self, mount):
        trees.require_equal(self.read(mount, trees.read), self.tree, f"after operation {self.number}, {mount.name}")
        count(f"compare all: {mount.name}")

    def compare_after_crash(self, mount):
        """All operations since `mark_durable` must have used this mount."""
        left = self.read(self.ordinary, trees.read)
        for lost, attempt in enumerate(reversed(self.unsynced)):
            if leftovers.is_allowed(attempt, left, interrupted=True):
                note(f"the crash has undone {lost} of {len(self.unsynced)} operations")
                count(f"fault: kill {mount.name}", "with lost changes" if lost > 1 else "ok")
                break
        else:
            closest = min((trees.differences(left, a.after) for a in self.unsynced), key=len)
            require(False, f"the crash of {mount.name} left no state of the last {len(self.unsynced)} operations. "
                           "The closest differs:\n" + "\n".join(closest))
        self.adopt(left)
        self.mark_durable()
