# SPDX-License-Identifier: Apache-2.0
"""A service manager for one program: it restarts the driver whenever that ends, and records its events."""
import os
import subprocess
import sys
import threading

from cluster import run
from program import store
from report import PATIENCE, require

# In these namespaces all children and shared memory end with the driver.
DRIVER = "unshare", "--pid", "--ipc", "--kill-child", sys.executable, "-S", f"{os.path.dirname(__file__)}/driver.py"
TROUBLES = "error", "busy", "exit"


def children(pids):
    return [int(child) for pid in pids for child in run("pgrep", "-P", str(pid)).stdout.split()]


class Service:
    """`directory` is the name of both the data on the mount and the local home."""

    def __init__(self, lane, program, directory, role="owner"):
        self.lane, self.program, self.directory, self.role = lane, program, directory, role
        self.data = f"{(lane.mount if role == 'owner' else lane.other).top}/{directory}"
        self.home = f"{lane.home}/{directory}"
        self.lock, self.stopping, self.exposed = threading.Lock(), threading.Event(), threading.Event()
        self.process = self.thread = self.recovered = self.wrong = self.last_error = None
        self.lives = self.exits = self.commits = self.errors = 0
        self.is_busy = False

    def set(self, name, number):
        store(f"{self.home}/{name}", number)

    def start(self):
        self.stopping.clear()
        self.recovered = None
        self.thread = threading.Thread(target=self.supervise, daemon=True)
        self.thread.start()

    def hangup_handlers(self):
        """The processes that handle SIGHUP: the driver, and PostgreSQL's first one, which passes it on."""
        driver = children([self.process.pid])
        return driver + children(driver) if self.program == "postgres" else driver

    def children(self):
        """Those of the driver."""
        return children(children([self.process.pid]))

    def supervise(self):
        while not self.wrong:
            with self.lock:
                if self.stopping.is_set():
                    return
                self.lives += 1
                seed = f"{self.lane.seed} {self.directory} {self.lane.number} {self.lives}"
                self.process = subprocess.Popen((*DRIVER, self.role, self.program, self.data, self.home, seed), text=True,
                                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            self.is_busy = False
            self.record("start", "")
            for line in self.process.stdout:
                event, _, text = line.rstrip().partition(" ")
                self.record(event, text)
            status = self.process.wait()
            self.record("stopped" if self.stopping.is_set() else "exit", f"with status {status}")
            self.stopping.wait(min(0.3 * self.exits, 1.2))

    def record(self, event, text):
        self.lane.note(f"{self.directory}{' (rival)' * (self.role == 'rival')}: {event} {text}")
        self.lane.count(self.program, event if self.role == "owner" else f"rival {event}")
        if event in TROUBLES and event not in self.lane.tolerated and not self.wrong:
            self.wrong = f"this fault must cause no error, but: {event} {text}"
        if event == "commit":
            self.commits += 1
        elif event in ("error", "busy"):
            self.errors += 1
            self.lane.count(self.lane.fault, event)
            self.last_error, self.is_busy = text, event == "busy"
        elif event == "exit":
            self.exits += not self.is_busy
            self.recovered = None
        elif event == "exposed":
            self.exposed.set()
        elif event == "recovered":
            self.recovered = int(text)
        elif event == "wrong":
            self.wrong = text


def stop(services):
    """Kills them, and waits until all their processes are gone."""
    for service in services:
        with service.lock:
            service.stopping.set()
            if service.process:
                service.process.stdin.close()
    for service in services:
        service.thread.join(PATIENCE)
        require(not service.thread.is_alive(), f"{service.directory} cannot be killed")


def start(services):
    for service in services:
        service.start()
