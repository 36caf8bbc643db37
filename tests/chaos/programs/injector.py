# SPDX-License-Identifier: Apache-2.0
"""The faults of a lane. Each is a method, which returns when the fault is over.

    crash, restart                 the serving process is killed, or replaced by `raftfs --restart`
    remount                        the whole mount is killed and mounted again; not for guests
    evict, timeout                 the session is evicted with `--continue`, or expires while the serving process or a
                                   guest's node is stopped
    evict-rival, timeout-rival     meanwhile another mount commits to the SQLite databases that have a rollback journal
    rival                          the same without a lost session; programs may only find their database locked
    takeover, timeout-takeover     PostgreSQL runs under flock(1), and its machine is cut off until the session is
                                   evicted or expires. A second server commits, and the first machine returns. Its
                                   server must fail to commit, and the second one's row must survive a crash
    lost-answers                   the mount's requests arrive but their answers do not, and then its link is dead until
                                   the session expires
    signals                        two nodes hang, and then one; meanwhile PostgreSQL and the drivers get SIGHUP, which
                                   they handle
    kill-job                       while two nodes hang, a job that has written under a lock is killed or exits. The
                                   lock's next holder, on another mount, must find all its output, and rewrites it
    cancel-query                   while two nodes hang, a query of PostgreSQL is cancelled; only that query may fail
    shard-move                     a group leaves, or joins again
    node, failover, all-nodes      a kill of one node that serves no guest, of the guest's node, or of all three
    planned-restart                the guest's node, or any, is stopped with or without a drain, and started again.
                                   Meanwhile another mount must not get the lock of `browser`, which keeps a database
                                   and a log locked and two nameless files open
    slow-link, slow-disk           for 10 s beside a further writer, the link of a node that leads carries 10 Mbit/s or
                                   a tenth of `RAFTFS_MBIT`; or its syncs, its reads, or its reads and writes are slow.
                                   The column `verdicts` counts how often a node has noticed
    flapping-link, flapping-disk   the same for 6 s, and twice more for a moment
    full-disk, quota               all disks are full, or the quota is, for some seconds
"""
import concurrent.futures
import contextlib
import fcntl
import os
import random
import shutil
import signal
import subprocess
import threading
import time

import locked_job
import service
import slow_parts
import takeover
from cluster import HERE, output_of, run
from faults import MIB, resize
from lane import within
from program import Wrong
from report import PATIENCE, eventually, require

# A session takes 30 seconds to time out, so those faults are rare.
WEIGHTS = {"crash": 14, "restart": 3, "remount": 2, "evict": 8, "evict-rival": 6, "timeout": 2, "timeout-rival": 1,
           "lost-answers": 4, "rival": 1, "node": 3, "all-nodes": 1, "failover": 5, "signals": 6, "shard-move": 4,
           "full-disk": 2, "quota": 3, "slow-link": 2, "slow-disk": 2, "flapping-link": 1, "flapping-disk": 1,
           "kill-job": 4, "cancel-query": 3, "takeover": 2, "timeout-takeover": 1, "planned-restart": 5}
# For these faults raftfs(7) names neither a loss nor an error.
HARMLESS = {"guest": {"restart", "rival", "node", "signals", "shard-move", "kill-job", "cancel-query",
                      "slow-link", "slow-disk", "flapping-link", "flapping-disk", "planned-restart"}}
HARMLESS["writeback"] = HARMLESS["guest"] | {"all-nodes"}
# These cost the unlinked files, and with their buffers the changes in progress. So the browser, which has some, sits them out.
HARMLESS_BUT_TO_UNLINKED = {"timeout", "lost-answers"}
HARMLESS["ordinary"] = HARMLESS["writeback"] | HARMLESS_BUT_TO_UNLINKED
RIVALS = "sqlite-delete", "sqlite-truncate", "sqlite-persist"
GUEST_TIMEOUT_SECONDS = 65  # after which a node has certainly given up a silent guest
# The seconds for which a part is slow. The first period lets its node notice that and hand over.
STEADY, FLAPPING = (10,), (6, 1, 3)


def applies(fault, mount_kind):
    return fault != ("remount" if mount_kind == "guest" else "failover")


def tolerated(fault, mount_kind):
    """What programs may report. A rival or a cancel stops them on any filesystem, and a driver may then give up."""
    if fault not in HARMLESS[mount_kind]:
        return service.TROUBLES
    return ("busy", "exit") if fault in ("rival", "cancel-query") else ()


def has_ended(pid):
    return not os.path.exists(f"/proc/{pid}")


def waits_for_mount(pid):
    with contextlib.suppress(OSError), open(f"/proc/{pid}/wchan") as f:
        function = f.read()
        return "fuse" in function or "request_wait_answer" in function
    return False


class Injector:
    def __init__(self, lane):
        self.lane, self.cluster, self.mount = lane, lane.cluster, lane.mount

    def inject(self, fault):
        self.random = random.Random(f"{self.lane.seed} {self.lane.number}")
        self.lane.note(f"FAULT {self.lane.number}: {fault}")
        absent = self.services_of("browser") if fault in HARMLESS_BUT_TO_UNLINKED & HARMLESS[self.lane.kind] else []
        service.stop(absent)
        getattr(self, fault.replace("-", "_"))()
        self.release()
        service.start(absent)
        self.lane.note(f"FAULT {self.lane.number} is over")

    def aim(self, preferred=(), may_release=True):
        """Returns when one program has just buffered data. The others wait at such a moment, or are on their way there."""
        services = self.lane.services
        target = self.random.choice([s for s in services if s.program in preferred] or services)
        for s in services:
            s.exposed.clear()
            s.set("aim", 1)
            s.set("begun", self.lane.number)
        target.exposed.wait(10)
        within(0.3, lambda: all(s.exposed.is_set() for s in services))  # buffers last for a second
        if self.random.random() < 0.3 and may_release:  # this hits calls in progress, such as the fsync of a commit
            self.release()
            time.sleep(self.random.uniform(0.01, 0.1))
        self.lane.note(f"FAULT {self.lane.number} strikes, aimed at {target.directory}")

    def release(self):
        for s in self.lane.services:
            s.set("aim", 0)

    @staticmethod
    def expect_restart():
        with open(f"{HERE}/.restarts", "a") as f:  # see sh/lib.sh
            f.write("\n")

    def crash(self):
        self.expect_restart()
        server = self.mount.server()
        self.aim()
        os.kill(server, signal.SIGKILL)
        self.release()
        eventually(lambda: require(self.mount.server() not in (server, self.mount.process.pid), "no new serving process"))

    def restart(self):
        self.expect_restart()
        self.aim()
        eventually(lambda: output_of("raftfs", "--restart", self.mount.point))

    def remount(self):
        self.aim()
        self.mount.kill()
        self.release()
        time.sleep(0.3)
        service.stop(self.lane.services)
        self.mount.replace()
        service.start(self.lane.services)

    def sessions(self, *endings):
        return {s["session"] for s in self.cluster.query("session", "list") if s["session"] and s["name"].endswith(endings)}

    def own_sessions(self):
        """A guest uses one of its node."""
        ending = f"guests on node {self.mount.node()}" if self.mount.is_guest else f":{self.mount.point}"
        sessions = self.sessions(ending)
        require(sessions, f"no session's name ends with '{ending}'")
        return sessions

    def end_sessions(self, sessions):
        for session in sessions:
            self.cluster.try_ctl("session", "evict", "--continue", str(session))

    @contextlib.contextmanager
    def rivals(self, programs):
        """They commit before the body lets the owners go on, and for a moment beside them. Then they are killed."""
        owners = [s for s in self.lane.services if s.program in programs]
        rivals = [service.Service(self.lane, s.program, s.directory, "rival") for s in owners]
        service.start(rivals)
        # An owner that had no lock at the fault may have taken one since, and keeps its rival out.
        within(20, lambda: all(rival.commits or rival.wrong or rival.errors > 1 for rival in rivals))
        yield
        if rivals:
            time.sleep(self.random.choice((0, 0.2, 0.6)))
        service.stop(rivals)
        for owner, rival in zip(owners, rivals):
            if rival.wrong:
                owner.wrong = f"seen by the rival: {rival.wrong}"

    def rival(self):
        self.aim(RIVALS)
        self.release()
        with self.rivals(RIVALS):
            pass

    def evict(self, rivals=()):
        sessions = eventually(self.own_sessions)
        self.aim(rivals, may_release=not rivals)
        for session in sessions:
            self.cluster.ctl("session", "evict", "--continue", str(session))
        with self.rivals(rivals):
            self.release()

    def evict_rival(self):
        self.evict(RIVALS)

    def await_timeout(self, sessions):
        time.sleep(29)
        eventually(lambda: require(not sessions & self.sessions(""), "the session does not time out"))

    def timeout(self, rivals=()):
        """Stops the serving process, or in most cases the node of a guest."""
        sessions = eventually(self.own_sessions)
        stops_node = self.mount.is_guest and self.random.random() < 0.7
        pid = self.cluster.nodes[self.mount.node()].pid if stops_node else self.mount.server()
        self.aim(rivals)
        os.kill(pid, signal.SIGSTOP)
        self.lane.note(f"the {'node' if stops_node else 'serving process'} is stopped")
        if self.random.random() < 0.5:
            self.release()
        if self.mount.is_guest and not stops_node:
            time.sleep(GUEST_TIMEOUT_SECONDS)
        else:
            self.await_timeout(sessions)
        with self.rivals(rivals):
            os.kill(pid, signal.SIGCONT)
            self.release()

    def timeout_rival(self):
        self.timeout(RIVALS)

    def lost_answers(self):
        """Requests arrive and take effect, but no packet comes back. Then the link is dead until the session has ended."""
        sessions, link = eventually(self.own_sessions), ("dev", self.lane.name)
        with open(f"{self.lane.home}/address") as f:
            address = f.read().strip()
        self.aim()
        output_of("ip", "neighbour", "replace", address, "lladdr", "02:00:00:00:00:01", *link)
        self.release()
        time.sleep(3)
        output_of("ip", "link", "set", *link, "down")  # which also removes the wrong neighbour
        if self.mount.is_guest:
            time.sleep(GUEST_TIMEOUT_SECONDS)
        else:
            self.await_timeout(sessions)
        output_of("ip", "link", "set", *link, "up")

    def has_resumed(self):
        """A mount that refuses all changes would hide a missing fence."""
        if self.mount.has_lost_log():
            run("setfattr", "-n", "raftfs.writeback", "-v", "resume", self.mount.point)
        return run("dd", "if=/dev/zero", f"of={self.mount.top}/probe", "count=1", "conv=fsync").returncode == 0

    @contextlib.contextmanager
    def cut_off(self, evicts):
        sessions, link = eventually(self.own_sessions), ("dev", self.lane.name)
        output_of("ip", "link", "set", *link, "down")
        try:
            if evicts:
                self.end_sessions(sessions)
            yield
        finally:
            output_of("ip", "link", "set", *link, "up")
        eventually(lambda: require(self.has_resumed(), "the mount does not return"))

    def takeover(self, evicts=True):
        for s in self.services_of("postgres"):
            service.stop([s])
            try:
                takeover.fail_over(s.data, f"{self.lane.other.top}/{s.directory}", s.home, self.cut_off(evicts))
            except Wrong as e:
                s.wrong = str(e)
            s.start()

    def timeout_takeover(self):
        self.takeover(evicts=False)

    def signals(self):
        """Two nodes hang, and then only one, so that its groups fail over. Meanwhile programs get a signal that they handle."""
        nodes = self.random.sample(self.other_nodes(), 2)
        handlers = [pid for s in self.lane.services for pid in s.hangup_handlers()]
        self.aim()
        for node in nodes:
            self.cluster.nodes[node].send_signal(signal.SIGSTOP)
        self.lane.note(f"nodes {nodes} are stopped")
        self.release()
        for node in nodes:
            for _ in range(5):
                time.sleep(0.5)
                for pid in handlers:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGHUP)
            self.cluster.nodes[node].send_signal(signal.SIGCONT)
        self.cluster.await_health()

    @contextlib.contextmanager
    def outage(self):
        nodes = [self.cluster.nodes[node] for node in self.random.sample(self.other_nodes(), 2)]
        for node in nodes:
            node.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for node in nodes:
                node.send_signal(signal.SIGCONT)

    def services_of(self, program):
        return [s for s in self.lane.services if s.program == program]

    def kill_job(self):
        """The job ends during an outage, with its output in the buffer. Another mount takes over."""
        self.aim(["locked-job"], may_release=False)
        for s in self.services_of("locked-job"):
            require(s.exposed.wait(PATIENCE), "the job writes no draft")
            job, = s.children()
            number = self.random.choice((signal.SIGKILL, signal.SIGTERM, signal.SIGUSR1))
            exits = number == signal.SIGUSR1
            with self.outage():
                os.kill(job, number)
                require(within(PATIENCE, lambda: has_ended(job) or exits and waits_for_mount(job)), "the job does not end")
            try:
                locked_job.succeed(f"{self.lane.other.top}/{s.directory}", s.data)
            except Wrong as e:
                s.wrong = str(e)
        self.cluster.await_health()

    def outlast_calls(self):
        """Kills a reader during an outage. Once it has ended, the mount has had its chance to give up earlier calls."""
        reader = subprocess.Popen(("getfattr", "-n", "user.uncached", self.mount.top), stdout=subprocess.DEVNULL)
        require(within(PATIENCE, lambda: reader.poll() is not None or waits_for_mount(reader.pid)), "the reader does not start")
        reader.kill()
        reader.wait(PATIENCE)

    def cancel_query(self):
        """A query waits for an outage, and its backend gets the SIGINT by which PostgreSQL cancels it."""
        os.setxattr(self.lane.other.top, "user.uncached", b"")
        self.aim(["postgres"], may_release=False)
        backends = [int(pid) for s in self.services_of("postgres") for server in s.children()
                    for pid in run("pgrep", "-P", str(server), "-f", "^postgres: test ").stdout.split()]
        with self.outage():
            self.outlast_calls()  # and the mount's leases
            self.release()
            within(2, lambda: all(map(waits_for_mount, backends)))  # one may wait for the checkpointer instead
            for backend in backends:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(backend, signal.SIGINT)
            self.outlast_calls()
        self.cluster.await_health()

    def shard_move(self):
        """One of the three groups leaves, or joins again. So two remain for transactions to span."""
        groups = self.cluster.query("config")["groups"]
        absent = set(self.cluster.nodes) - set(groups)  # there are as many groups as nodes
        verb, group = ("join", min(absent)) if absent else ("leave", self.random.choice(groups))
        self.aim()
        self.release()
        self.cluster.ctl("--timeout", "200", "group", verb, str(group))
        self.cluster.await_health()

    def other_nodes(self):
        """Those that do not serve the guest."""
        return [node for node in self.cluster.nodes if node != self.mount.node()]

    def kill_nodes(self, nodes):
        sessions = self.sessions(*(f"node {node}" for node in nodes))
        self.aim()
        for node in nodes:
            self.cluster.end_node(node, kill=True)
        self.lane.note(f"nodes {nodes} are killed")
        self.release()
        time.sleep(self.random.uniform(0, 1.5))
        for node in nodes:
            self.cluster.start_node(node)
        self.cluster.await_health()
        self.end_sessions(sessions)  # their locks would last for 30 seconds

    def node(self):
        self.kill_nodes([self.random.choice(self.other_nodes())])

    def all_nodes(self):
        self.kill_nodes(list(self.cluster.nodes))

    def failover(self):
        self.kill_nodes([self.mount.node()])

    def restart_node(self, node, drains):
        if drains:
            self.cluster.ctl("node", "drain", f"n{node}")
        self.cluster.end_node(node, kill=False)
        self.release()
        self.cluster.start_node(node)
        if drains:
            eventually(lambda: self.cluster.ctl("node", "resume", f"n{node}"))

    def planned_restart(self):
        """Of the guest's node, or of any. Meanwhile another mount tries to lock the browser's log."""
        node, drains = self.mount.node() or self.random.choice(list(self.cluster.nodes)), self.random.random() < 0.5
        self.aim()
        self.lane.note(f"n{node} is {'drained and ' * drains}restarted")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            restart = pool.submit(self.restart_node, node, drains)
            while not within(0.05, restart.done):
                for s in self.services_of("browser"):
                    with open(f"{self.lane.other.top}/{s.directory}/log") as log, contextlib.suppress(BlockingIOError):
                        fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
                        s.wrong = "another mount has got the lock of its log"
            restart.result()
        self.cluster.await_health()

    @contextlib.contextmanager
    def load(self):
        """The programs alone may not fill even a slow link."""
        over = threading.Event()

        def write():
            while not over.wait(0.3):
                output_of("dd", "if=/dev/urandom", f"of={self.lane.other.root}/load", "bs=1M", "count=4", "conv=fsync")

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                over.set()
            writer.result()

    def verdicts(self):
        return sum(self.cluster.log_of(node).count(" slow part=") for node in self.cluster.nodes)

    def slow_down(self, periods, part, *details):
        """Hits a leader, because the victim of the last such fault may still lead nothing."""
        leaders = [group["leader"] for group in self.cluster.query("status")["groups"] if group.get("leader")]
        node, before = self.random.choice(leaders or list(self.cluster.nodes)), self.verdicts()
        self.aim()
        self.release()
        with self.load():
            for seconds in periods:
                with part(self.lane, node, *details):
                    time.sleep(seconds)
                time.sleep(self.random.uniform(0.3, 2))
        self.lane.count(self.lane.fault, "verdicts", self.verdicts() - before)

    def slow_link(self, periods=STEADY):
        self.slow_down(periods, slow_parts.link)

    def slow_disk(self, periods=STEADY):
        self.slow_down(periods, slow_parts.disk, self.random.choice(list(slow_parts.DISK_SPEEDS)))

    def flapping_link(self):
        self.slow_link(FLAPPING)

    def flapping_disk(self):
        self.slow_disk(FLAPPING)

    def await_refusals(self, seconds):
        def errors():
            return sum(s.errors for s in self.lane.services)

        enough = errors() + len(self.lane.services)
        self.release()
        within(seconds, lambda: errors() >= enough)

    def full_disk(self):
        """The disks shrink to less than a node's reserve. A write may wait for ten seconds before it is refused."""
        disks = [f"{self.lane.home}/disk{node}" for node in self.cluster.nodes]
        size, left = shutil.disk_usage(disks[0]).total, self.random.choice((10, 20, 40)) * MIB
        self.aim()
        for disk in disks:
            eventually(lambda: resize(disk, shutil.disk_usage(disk).used + left))
        self.await_refusals(20)
        for disk in disks:
            resize(disk, size)
        eventually(lambda: require(os.statvfs(self.mount.point).f_bavail, "the mount shows a full disk"))
        eventually(lambda: output_of("dd", "if=/dev/zero", f"of={self.lane.other.root}/probe", "count=1", "conv=fsync"))

    def quota(self):
        other, limit = self.lane.other, "raftfs.quota.bytes"
        os.setxattr(other.top, limit, b"1G")
        eventually(lambda: require("counting" not in other.status_file("quotas"), "the quota is not counted"))
        used = shutil.disk_usage(other.top).used
        self.aim()
        os.setxattr(other.top, limit, b"%d" % max(1, used - self.random.choice((0, MIB // 4, used))))
        self.await_refusals(8)
        os.removexattr(other.top, limit)
        time.sleep(1)  # other mounts apply a limit for so long
