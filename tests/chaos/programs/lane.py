# SPDX-License-Identifier: Apache-2.0
"""A lane is one mount with its programs and its own cluster. So lanes overlap, and a failure still has one cause."""
import collections
import contextlib
import os
import random
import re
import time

import cluster
import service
import slow_parts
from cluster import HERE, Cluster, output_of, run
from report import PATIENCE, eventually, require

SELF_HELP_SECONDS = 3  # for which a program must have failed, in two lives at least, before it gets the remedy
REMEDIES = 5  # after which its files count as beyond recovery
RECOVERY_SECONDS = 5 * PATIENCE  # after which a program fails even though it does not hang


def within(seconds, condition):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


def open_files():
    """The paths that any process has open. Reading the links sends no request to a mount, which may hang."""
    paths = set()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            for fd in os.listdir(f"/proc/{pid}/fd"):
                with contextlib.suppress(OSError):
                    paths.add(os.readlink(f"/proc/{pid}/fd/{fd}"))
    return paths


class Mount(cluster.Mount):
    """`top` has the programs' directories. `network` is the file of a network namespace."""

    def __init__(self, nodes, name, kind, network="/proc/self/ns/net"):
        self.kind, self.network = kind, network
        super().__init__(nodes, name)

    def mount(self):
        self.is_guest, self.has_writeback = self.kind == "guest", self.kind == "writeback"
        if self.is_guest:
            self.top = self.root
        options = f"conf={self.cluster.directory}/{'guest' if self.is_guest else 'client'}.conf"
        options += ",max_crashes=100000,busy_poll=no" + ",writeback" * self.has_writeback
        self.process = cluster.start(self.name, "nsenter", f"--net={self.network}", "raftfs", "-f", "-o", options, self.point)
        eventually(lambda: require(self.is_mounted() or self.process.poll() is not None, f"{self.name} is not mounted"))
        require(self.is_mounted(), f"cannot mount {self.name}")

    def log(self):
        with open(f"{HERE}/{self.name}.log", errors="replace") as f:
            return f.read()

    def status_file(self, name):
        return run("cat", f"{self.root}/.raftfs/{name}").stdout

    def has_lost_log(self):
        return self.has_writeback and re.search(r"^state +lost", self.status_file("writeback"), re.M)

    def node(self):
        """The node that serves a guest."""
        return int(re.findall(r"served by=n(\d)", self.log())[-1]) if self.is_guest else None


class Lane:
    def __init__(self, name, seed):
        self.name, self.kind, self.seed = name, name.rstrip("0123456789"), f"{seed} {name}"
        self.home, self.random = f"{HERE}/{name}", random.Random(self.seed)
        self.journal = open(f"{self.home}/journal.log", "a", buffering=1)
        self.counts = collections.defaultdict(collections.Counter)
        self.services, self.failures = [], []
        self.number, self.fault = 0, "start"
        self.tolerated = ()  # of the events "error", "busy" and "exit"

    def note(self, text):
        now = time.time()
        self.journal.write(f"{time.strftime('%T', time.gmtime(now))}.{int(now % 1 * 1000):03} {text}\n")

    def count(self, row, column, amount=1):
        self.counts[row][column] += amount

    def fail(self, who, text):
        self.failures.append(f"{self.name}, fault {self.number} ({self.fault}), {who}: {text}")
        self.note(f"FAILED: {self.failures[-1]}")
        print(f"-- {self.failures[-1]}", flush=True)
        self.count(self.fault, "failed")

    def on_machine(self, node):
        return "nsenter", f"--net={self.home}/machine{node}/network"

    def start(self, programs):
        self.cluster = Cluster(f"{self.name}-cluster", 3, lambda node: self.on_machine(node) + slow_parts.PRELOAD)
        self.other = Mount(self.cluster, f"{self.name}-other", "ordinary")
        os.mkdir(self.other.top)
        self.cluster.ctl("cert", "add", "guest", "--subtree", "/tree")
        self.mount = Mount(self.cluster, f"{self.name}-mount", self.kind, f"{self.home}/network")
        for program in programs:
            self.install(program, program)
        self.recover()

    def install(self, program, directory):
        output_of("cp", "-a", f"{HERE}/templates/{program}", f"{self.other.top}/{directory}")
        new = service.Service(self, program, directory)
        os.mkdir(new.home)
        for counter in "begun", "over":
            new.set(counter, self.number)
        new.start()
        self.services.append(new)

    def replace_failed(self):
        """Their files stay as evidence, and they begin again in new directories."""
        failed = [s for s in self.services if s.wrong]
        for s in failed:
            self.services.remove(s)
            self.install(s.program, f"{s.program}.{len(os.listdir(self.home))}")
        if failed:
            self.recover()

    def pending(self):
        return [s for s in self.services if s.recovered != self.number and not s.wrong]

    def await_programs(self):
        """Returns those that do not recover by themselves."""
        for s in self.services:
            s.exits = 0
        within(SELF_HELP_SECONDS, lambda: not self.pending())
        if self.pending() and self.mount.has_lost_log():  # nobody can change anything, so waiting would not help
            return self.pending()
        self.await_attempts()
        return self.pending()

    def await_attempts(self):
        """Waits until each has recovered or ended twice. One that still opens or closes files is slow, and not hung."""
        def trying():
            return [s for s in self.pending() if s.exits < 2]

        began, files, changed = time.monotonic(), {}, {}
        while not within(PATIENCE / 50, lambda: not trying()):
            paths, now = open_files(), time.monotonic()
            for s in trying():
                own = sorted(path for path in paths if path.startswith(f"{s.data}/"))
                if own != files.get(s):
                    files[s], changed[s] = own, now
                if now - changed[s] > PATIENCE:
                    s.wrong = f"hangs for {PATIENCE} s with the open files {own}; its last error: {s.last_error}"
                elif now - began > RECOVERY_SECONDS:
                    s.wrong = f"runs for {RECOVERY_SECONDS} s without recovering; its last error: {s.last_error}"

    def recover(self):
        """Each program must commit again, now that the fault is over."""
        for s in self.services:
            s.set("begun", self.number)
            s.set("over", self.number)
        helped = set()
        for attempt in range(REMEDIES + 1):
            stuck = self.await_programs()
            if not stuck or attempt == REMEDIES:
                break
            for s in stuck:
                self.count(s.program, "remedy again" if s in helped else "remedy")
            helped.update(stuck)
            self.remedy(stuck, by_file=attempt == 0 and self.random.random() < 0.7)
        self.count(self.fault, "remedy", bool(helped))
        for s in stuck:
            s.wrong = f"does not recover after {REMEDIES} remedies: {s.last_error}"
        for s in self.services:
            if s.wrong:
                self.fail(s.directory, s.wrong)
                self.count(s.program, "failed")
                service.stop([s])

    def named_files(self, services):
        """Their files whose inode numbers the mount reports."""
        report = self.mount.log()[-20000:] if self.mount.is_guest else self.mount.status_file("health")
        if not self.mount.is_guest:
            self.note(f"health: {report.strip()}")
        named = set(re.findall(r"\d+", report))
        listing = run("find", *(s.data for s in services), "-type", "f", "-printf", r"%i %p\n").stdout
        return [path for inode, path in (line.split(" ", 1) for line in listing.splitlines()) if inode in named]

    def remedy(self, stuck, by_file):
        service.stop(stuck)
        if by_file and not self.mount.has_lost_log() and (paths := self.named_files(stuck)):
            stopped, command = stuck, ("sync", *paths)
        else:  # this one concerns all programs of the mount
            stopped, command = self.services, ("setfattr", "-n", "raftfs.writeback", "-v", "resume", self.mount.point)
            service.stop(stopped)
        self.note(f"remedy for {[s.directory for s in stuck]}: {' '.join(command)}: {run(*command).stderr.strip()}")
        time.sleep(1)  # the files stay unreadable for so long
        service.start(stopped)

    def settle(self):
        """A program may meet a marked file long after the fault. This ends all marks, so that later errors have a new cause."""
        self.remedy(self.services, by_file=False)
        self.recover()
        self.replace_failed()

    def finish(self):
        """A new mount has no caches, so the last audit sees what the cluster has stored."""
        self.number, self.fault = self.number + 1, "end"
        self.note("the last audit, on a new mount")
        service.stop(self.services)
        self.mount.process.terminate()
        self.mount.process.wait(PATIENCE)
        self.mount.mount()
        service.start(self.services)
        self.recover()
        service.stop(self.services)
        self.cluster.ctl("check")
