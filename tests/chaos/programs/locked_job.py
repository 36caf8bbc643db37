# SPDX-License-Identifier: Apache-2.0
"""A job that hands its output over by a lock, and what the lock's next holder on another mount may expect."""
import contextlib
import fcntl
import os
import signal

from files import Rename, version
from program import Error, expect, sync

DRAFT = b"draft\n" * 700000  # stays in the buffer, and takes longer to store than an unlock
STOPPED = 255  # the status after SIGUSR1; the others are errnos


def open_lock(directory):
    return open(f"{directory}/lock", "a")


class LockedJob(Rename):
    """It leaves its files to its exit. The lock is its own, or its parent's as with flock(1)."""

    def job(self, number, take_lock):
        signal.signal(signal.SIGUSR1, lambda *_: os._exit(STOPPED))
        lock = open_lock(self.data)
        if take_lock:
            take_lock(lock, fcntl.LOCK_EX)
        output = open(f"{self.data}/output", "wb")
        if self.is_aimed_at():
            output.write(DRAFT)
            output.flush()
            self.exposed("with a draft under the lock")
            output.seek(0)
            output.truncate()
        output.write(version(number))
        output.flush()
        os._exit(0)

    def run_job(self, number):
        own_lock = self.random.choice((fcntl.flock, fcntl.lockf, None))
        with contextlib.ExitStack() as held:
            if not own_lock:
                fcntl.flock(held.enter_context(open_lock(self.data)), fcntl.LOCK_EX)
            if os.fork() == 0:
                try:
                    self.job(number, own_lock)
                except OSError as e:
                    os._exit(e.errno)
            return os.waitstatus_to_exitcode(os.wait()[1])

    def commit(self, number):
        while status := self.run_job(number):
            if 0 < status < STOPPED:
                raise Error(f"the job: {os.strerror(status)}")
            self.await_release()  # its successor is at work
        sync(f"{self.data}/output")
        os.rename(f"{self.data}/output", f"{self.data}/file")
        sync(self.data)
        return True


def succeed(directory, jobs_directory):
    """Takes over from a job that is ended with its draft written. The two paths name one directory on two mounts."""
    with open_lock(directory) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        fcntl.lockf(lock, fcntl.LOCK_EX)
        expect(os.path.getsize(f"{directory}/output"), len(DRAFT), "the size of the output when the lock is free")
        with open(f"{directory}/output", "wb") as f:
            f.write(b"successor")
        sync(f"{jobs_directory}/output")
        with open(f"{directory}/output", "rb") as f:
            expect(f.read(), b"successor", "the output of the lock's next holder")
