# SPDX-License-Identifier: Apache-2.0
"""Child processes that prepare a call on a mount and make it when told, for the tests of signals and exits."""
import contextlib
import os
import re
import resource
import signal
import threading
import time
import traceback
from pathlib import Path


def await_all(what, condition, programs, seconds=20):
    deadline = time.monotonic() + seconds
    while left := [p.dir for p in programs if not condition(p)]:
        assert time.monotonic() < deadline, f"these never {what}: {left}"
        time.sleep(0.02)


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        while any("State:\tT" not in t.read_text() for t in Path(f"/proc/{pid}/task").glob("*/status")):
            time.sleep(0.01)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def new_file(name="f", flags=0):
    return os.open(name, os.O_RDWR | os.O_CREAT | flags, 0o644)


class Program:
    """Runs the generator `steps` in a new directory: one step at once, and one for each `go`. Its value is the exit status."""

    def __init__(self, mount, name, steps):
        self.dir, self.status = f"{mount}/{mount}-{name}", None
        os.mkdir(self.dir)
        told, self.tell = os.pipe()
        self.done, report = os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            os._exit(self.run(steps, told, report))
        os.close(told)
        os.close(report)
        self.await_step()

    def run(self, steps, told, report):
        os.close(self.tell)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        for number in signal.SIGHUP, signal.SIGINT, signal.SIGQUIT:  # a background job inherits SIG_IGN
            signal.signal(number, signal.SIG_DFL)
        try:
            os.chdir(self.dir)
            while True:
                next(steps)
                os.write(report, b".")
                if not os.read(told, 1):
                    return 255
        except StopIteration as end:
            return end.value or 0
        except BaseException:
            traceback.print_exc()
            return 255

    def go(self):
        os.write(self.tell, b".")

    def await_step(self):
        assert os.read(self.done, 1), f"{self.dir} has failed"

    def kill(self, *signals):
        for number in signals if self.status is None else ():
            os.kill(self.pid, number)

    def has_ended(self):
        if self.status is None:
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            self.status = os.waitstatus_to_exitcode(status) if pid else None
        return self.status is not None

    def waits_or_has_ended(self):
        if self.has_ended():
            return True
        return any(waits_for_mount(thread) for thread in Path(f"/proc/{self.pid}/task").iterdir())


def read_wchan(thread, results):
    with contextlib.suppress(OSError):
        results.append((thread / "wchan").read_text())


def waits_for_mount(thread):
    """While an exec closes files, new kernels make a reader of wchan wait. The process has no program text then."""
    with contextlib.suppress(OSError):
        status, functions = (thread / "status").read_text(), []
        if re.search(r"VmExe:\s+0 kB", status):
            return "State:\tR" not in status
        reader = threading.Thread(target=read_wchan, args=(thread, functions), daemon=True)
        reader.start()
        reader.join(1)  # an exec may just have begun
        return any("fuse" in function or "request_wait_answer" in function for function in functions)
    return False


def start_calls(programs):
    for p in programs:
        p.go()
    await_all("made their call", Program.waits_or_has_ended, programs)


def read_attribute():
    """No mount keeps extended attributes, so this waits for the cluster. The root is never delegated."""
    fd = new_file("../attributes")
    os.setxattr(fd, "user.x", b"x")
    yield
    os.getxattr(fd, "user.x")


class Witnesses:
    """Programs that wait, and are killed one after the other. Once they have ended, each mount has had its chance to
    give up the calls that began before theirs."""

    def __init__(self, mounts):
        self.rounds = [[Program(m, f"witness{i}", read_attribute()) for m in mounts] for i in range(3)]

    def outlast(self):
        for programs in self.rounds:
            start_calls(programs)
            for p in programs:
                p.kill(signal.SIGKILL)
            await_all("ended", Program.has_ended, programs)
