# SPDX-License-Identifier: Apache-2.0
"""Real nodes and mounts in the working directory."""
import json
import os
import subprocess

import calls
import users
from report import PATIENCE, eventually, require

HERE = os.getcwd()


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, stdin=subprocess.DEVNULL)


def output_of(*command):
    result = run(*command)
    require(result.returncode == 0, f"{' '.join(command)}: {result.stdout[-1000:]}{result.stderr}")
    return result.stdout


def start(log, *command):
    with open(f"{HERE}/{log}.log", "a") as f:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=f, stderr=f)


class Cluster:
    """Starts the cluster whose files are in the directory `name`. `prefix(node)` goes before the command of a node."""

    def __init__(self, name, size, prefix=lambda node: ()):
        self.prefix = prefix
        self.name, self.directory, self.nodes = name, f"{HERE}/{name}", {}
        self.command = "raftfsctl", "-c", f"{self.directory}/admin.conf"
        for node in range(1, size + 1):
            self.start_node(node)
        self.await_health()

    def start_node(self, node):
        self.nodes[node] = start(f"{self.name}-n{node}", *self.prefix(node), "raftfsd", "-c", f"{self.directory}/n{node}.conf")

    def log_of(self, node):
        with open(f"{HERE}/{self.name}-n{node}.log") as f:
            return f.read()

    def end_node(self, node, kill):
        process = self.nodes[node]
        require(process.poll() is None, f"n{node} has ended by itself with status {process.returncode}")
        if kill:
            process.kill()
        else:
            process.terminate()
        require(process.wait(PATIENCE) == 0 or kill, f"n{node} was told to end: status {process.returncode}")

    def ctl(self, *arguments):
        return output_of(*self.command, *arguments)

    def try_ctl(self, *arguments):
        return run(*self.command, *arguments)

    def query(self, *arguments):
        return eventually(lambda: json.loads(self.ctl(*arguments, "--json")))

    def await_health(self):
        for node, process in self.nodes.items():
            require(process.poll() is None, f"n{node} has ended by itself with status {process.returncode}")
        eventually(lambda: self.ctl("health", "--wait=20s"))
        eventually(lambda: require(self.query("status")["shards_moving"] == 0, "shards are moving"))


class Mount:
    """`root` is the root of the file system, and `top` the tree that is compared. A guest mounts only that."""

    def __init__(self, cluster, name):
        self.cluster, self.name, self.killed = cluster, name, False
        self.root = f"{HERE}/{name}"
        self.top = f"{self.root}/tree"
        self.is_guest, self.has_writeback = name == "guest", name == "writeback"
        self.point = self.top if self.is_guest else self.root
        os.makedirs(self.point, exist_ok=True)
        self.mount()

    def mount(self):
        options = f"conf={self.cluster.directory}/{'guest' if self.is_guest else 'client'}.conf"
        self.process = start(self.name, "raftfs", "-f", "-o", options + ",writeback" * self.has_writeback, self.point)
        self.killed = False
        eventually(lambda: require(self.is_mounted() or self.process.poll() is not None, f"{self.name} is not mounted"))
        require(self.is_mounted(), f"cannot mount {self.name}")

    def is_mounted(self):
        with open("/proc/self/mounts") as f:
            return f" {self.point} fuse.raftfs " in f.read()

    def server(self):
        """The process that serves. An older release has only one."""
        return int(run("pgrep", "-nxP", str(self.process.pid), "raftfs-server").stdout or self.process.pid)

    def unmount(self):
        self.process.terminate()
        require(self.process.wait(PATIENCE) == 0, f"{self.name} ended with status {self.process.returncode}")

    def kill(self):
        self.killed = True
        self.process.kill()

    def replace(self):
        """After a kill. Nothing that the old process has sent can take effect afterwards."""
        self.process.wait(PATIENCE)
        output_of("umount", "-l", "-i", self.point)
        if self.is_guest:  # its node may still be at work
            for node in self.cluster.nodes:
                self.cluster.end_node(node, kill=False)
                self.cluster.start_node(node)
            self.cluster.await_health()
        else:
            eventually(self.evict)
        self.mount()

    def evict(self):
        for session in self.cluster.query("session", "list"):
            if session["name"].endswith(f":{self.point}"):
                self.cluster.ctl("session", "evict", "--continue", str(session["session"]))

    def status_file(self, name):
        return users.as_root(calls.read_text, f"{self.root}/.raftfs/{name}")
