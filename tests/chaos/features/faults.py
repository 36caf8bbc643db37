# SPDX-License-Identifier: Apache-2.0
"""Faults. Each runs in a thread beside the operations and ends by itself, because operations may wait for that."""
import concurrent.futures
import contextlib
import errno
import os
import random
import shutil
import signal
import time

import calls
import users
from cluster import HERE, output_of
from operations import MIB
from report import PATIENCE, count, eventually, note, require

NODE_FAULTS = "kill a node", "kill all nodes", "stop a node", "restart a node"
OTHER_FAULTS = "fill all disks", "fill a disk", "move shards", "stop a mount"
RESERVE = 144 * MIB  # of a node
STARTED = "raftfsd: start node="


def resize(disk, size):
    output_of("mount", "-o", f"remount,size={size}", disk)


class Faults:
    """`disk_full` and `node_lost` say which errors are explained. They hold from `start` until `recover`."""

    def __init__(self, cluster, mounts, seed):
        self.cluster, self.mounts, self.random = cluster, mounts, random.Random(f"{seed} faults")
        self.threads, self.running = concurrent.futures.ThreadPoolExecutor(), []
        self.disk_full = self.node_lost = False
        self.refusals = 0  # operations that have failed with ENOSPC

    def start(self, kinds):
        for kind in kinds:
            self.disk_full |= kind.startswith("fill")
            self.node_lost |= kind in NODE_FAULTS and kind != "restart a node"
            self.running.append(self.threads.submit(self.inject, kind, random.Random(self.random.random())))

    def are_active(self):
        return not all(fault.done() for fault in self.running)

    def wait(self):
        while self.running:
            self.running.pop().result()
        self.cluster.await_health()

    def recover(self):
        self.wait()
        if self.disk_full:
            eventually(self.require_space)
        for mount in self.mounts:  # a guest notices only now that its node has gone
            eventually(lambda: users.as_root(calls.sync, mount.top))
        self.disk_full = self.node_lost = False
        note("recovered")

    def require_space(self):
        """Nodes and mounts take some seconds to notice."""
        health = self.cluster.try_ctl("health").stdout
        require("disk" not in health, health)
        self.cluster.ctl("snapshot", "take", "probe")
        self.cluster.ctl("snapshot", "remove", "probe")
        for mount in self.mounts:
            require(users.as_root(os.statvfs, mount.top).f_bavail > 0, f"{mount.name} shows a full disk")

    def inject(self, kind, r):
        time.sleep(r.uniform(0, 1))
        getattr(self, kind.replace(" ", "_"))(r)
        note(f"fault ends: {kind}")
        count(f"fault: {kind}")

    def some_node(self, r):
        return r.choice(list(self.cluster.nodes))

    def take_down(self, nodes, seconds, kill, evict=False):
        """Without `evict`, removed files keep their quota until the sessions of killed nodes have expired."""
        names = tuple(f"node {node}" for node in nodes)
        dead_sessions = [s["session"] for s in (self.cluster.query("session", "list") if evict else ())
                         if s["kind"] == "session" and s["name"].endswith(names)]
        note(f"fault: {'kill' if kill else 'end'} nodes {nodes}")
        for node in nodes:
            self.cluster.end_node(node, kill)
        time.sleep(seconds)
        starts = {node: self.cluster.log_of(node).count(STARTED) for node in nodes}
        for node in nodes:
            self.cluster.start_node(node)
        deadline = time.monotonic() + PATIENCE
        while starts := {node: n for node, n in starts.items() if not self.has_started(node, n)}:
            require(time.monotonic() < deadline, f"nodes {list(starts)} do not start")
            time.sleep(0.2)
        for session in dead_sessions:
            self.cluster.try_ctl("session", "evict", "--continue", str(session))

    def has_started(self, node, earlier_starts):
        """On a full disk a node can start only while it has its ballast to give up. This tries again."""
        ended, log = self.cluster.nodes[node].poll() is not None, self.cluster.log_of(node)
        if log.count(STARTED) > earlier_starts:
            return True
        if ended:
            require(self.disk_full and log.endswith("No space left on device\n"), f"n{node} does not start")
            count("fault: start without space", "refused")
            self.cluster.start_node(node)
        return False

    def kill_a_node(self, r):
        self.take_down([self.some_node(r)], r.uniform(0, 3), kill=True, evict=r.random() < 0.85)

    def kill_all_nodes(self, r):
        self.take_down(list(self.cluster.nodes), r.uniform(0, 1), kill=True, evict=r.random() < 0.85)

    def restart_a_node(self, r):
        self.take_down([self.some_node(r)], r.uniform(0, 2), kill=False)

    @staticmethod
    def stop(name, pid, seconds):
        """For much less than the 30 seconds after which a session ends."""
        note(f"fault: stop {name}")
        os.kill(pid, signal.SIGSTOP)
        time.sleep(seconds)
        os.kill(pid, signal.SIGCONT)

    def stop_a_node(self, r):
        node = self.some_node(r)
        self.stop(f"n{node}", self.cluster.nodes[node].pid, r.choice((0.5, 2, 4, 8)))

    def stop_a_mount(self, r):
        mount = r.choice(self.mounts)
        self.stop(mount.name, mount.server(), r.uniform(0.5, 3))

    def move_shards(self, r):
        config = self.cluster.query("config")
        absent = set(self.cluster.nodes) - set(config["groups"])  # there are as many groups as nodes
        group = r.choice(config["groups"])
        if r.random() < 0.3:
            change = "shard", "move", str(r.choice((0, r.randrange(len(config["owners"]))))), str(group)
        else:
            change = ("group", "join", str(min(absent))) if absent else ("group", "leave", str(group))
        note(f"fault: {' '.join(change)}")
        eventually(lambda: require(self.cluster.query("config")["config"] > config["config"]
                                   or self.cluster.ctl(*change), "no move"))

    def fill(self, nodes, r):
        """A node refuses snapshots below 288 MiB and writes below 144 MiB. With nothing left even its log waits."""
        left = r.choice((0, 20, 40, 40, 100, 100, 130, 150, 250)) * MIB
        note(f"fault: fill the disks of {nodes} up to {left // MIB} MiB")
        with contextlib.ExitStack() as fillers:
            for node in nodes:
                disk = f"{HERE}/disk{node}"
                # A smaller disk needs a smaller filler, which saves seconds and memory.
                fillers.callback(resize, disk, shutil.disk_usage(disk).total)
                eventually(lambda: resize(disk, shutil.disk_usage(disk).used + left + 32 * MIB))
                filler = fillers.enter_context(open(f"{disk}/filler", "wb"))
                os.unlink(filler.name)
                size = 0
                while (excess := shutil.disk_usage(disk).free - left) > 0:
                    try:
                        os.posix_fallocate(filler.fileno(), size, min(excess, 32 * MIB))
                        size += min(excess, 32 * MIB)
                    except OSError as e:
                        require(e.errno == errno.ENOSPC, f"cannot fill {disk}: {e}")
            note("fault: filled")
            time.sleep(r.uniform(3, 6))
            # A write first waits up to ten seconds for the space of removed files.
            deadline, enough = time.monotonic() + 18, self.refusals + 20
            while len(nodes) > 1 and left < RESERVE and self.refusals < enough and time.monotonic() < deadline:
                time.sleep(0.1)

    def fill_a_disk(self, r):
        self.fill([self.some_node(r)], r)

    def fill_all_disks(self, r):
        self.fill(list(self.cluster.nodes), r)
