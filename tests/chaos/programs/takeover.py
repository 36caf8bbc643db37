# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL fails over under its lock, as raftfs-tasks(7) shows, and the old machine returns."""
import contextlib
import os
import signal
import tempfile

from cluster import run
from databases import Postgres
from program import OWNER, Error, Wrong, expect
from report import PATIENCE


class Server(Postgres):
    """Each has the process IDs and the shared memory of a machine of its own."""

    def __init__(self, data, home):
        super().__init__("postgres", data, tempfile.mkdtemp(prefix="", dir=home), OWNER, None)

    def __enter__(self):
        user, group = self.USER["user"], self.USER["group"]
        os.chown(self.home, user, group)
        self.start_server(self.connect, "unshare", "--pid", "--ipc", "--kill-child", "sh", "-c", '"$@"; :', "sh",
                          "setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups",
                          "flock", "-F", "-w", str(2 * PATIENCE), f"{self.data}/lock",
                          "postgres", "-D", self.data, "-k", self.home, "-p", "5432",
                          *(f"--{setting}" for setting in (*self.SETTINGS, "recovery_init_sync_method=syncfs")))
        return self

    def __exit__(self, *_):
        """unshare ends when the last process of the namespace has."""
        for first in run("pgrep", "-P", str(self.server.pid)).stdout.split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(first), signal.SIGKILL)
        self.server.wait(PATIENCE)


def fail_over(data, successors_data, home, cut_off):
    """The two paths name one directory on two mounts. `cut_off` is a context in which the first has lost its session."""
    with contextlib.suppress(FileNotFoundError):  # of a server that had another process ID
        os.unlink(f"{data}/postmaster.pid")
    with contextlib.ExitStack() as servers:
        old = servers.enter_context(Server(data, home))
        for statement in ("drop table if exists servers", "create table servers(name text)", "checkpoint",
                          "insert into servers values ('first')"):
            old.sql(statement)
        with cut_off:
            new = servers.enter_context(Server(successors_data, home))
            new.sql("insert into servers values ('new')")
        with contextlib.suppress(Error, OSError):
            old.sql("insert into servers values ('old')")
            raise Wrong("the old server commits beside the new one")
    try:
        with Server(successors_data, home) as third:
            expect(third.sql("select name from servers order by 1"), [("first",), ("new",)], "the rows after a fail-over")
    except Error as e:
        raise Wrong(f"after a fail-over: {e}") from e
