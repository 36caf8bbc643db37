#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Programs end with unstored files while two nodes hang. A normal exit waits; in the long form until the mount lets it
# go. A killed program does not, however many files it has. Either way the data arrives, and the locks end.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
kinds='plain writeback guest'
cluster_start 3
await_level cluster
for kind in $kinds second; do mount_kind "$kind"; done
cat >exits.py <<'END'
import fcntl, os, resource, signal, sys, threading, time
from pathlib import Path
from callers import Program, Witnesses, await_all, new_file, start_calls, stopped

nodes, is_long, mounts = [int(pid) for pid in sys.argv[1].split()], sys.argv[2] == "long", sys.argv[3:]
MANY = 1100 if is_long else 40  # a mount has 1000 threads
resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))


def job(names, locks, end):
    files = [new_file(f"../{name}") for name in names]  # a write-back mount does not log these
    for fd in files if locks else ():
        fcntl.lockf(fd, fcntl.LOCK_EX)
    yield
    for fd in files:
        os.write(fd, b"output")
    yield
    end()


def exit_in_thread():
    for _ in range(8):
        threading.Thread(target=signal.pause).start()
    threading.Thread(target=os._exit, args=(0,)).start()
    signal.pause()


def exit_in_handler():
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    signal.raise_signal(signal.SIGTERM)


def execute():
    os.execlp("true", "true")


def die():
    os.kill(os.getpid(), signal.SIGKILL)


def jobs(name, count, locks, end):
    for mount in mounts:
        names = [f"{mount}-{name}.{i}" for i in range(count)]
        p = Program(mount, name, job(names, locks, end))
        p.mount, p.names = mount, names
        yield p


def is_complete(p):
    for path in (f"{mount}/{name}" for mount in ("second", p.mount) for name in p.names):
        if Path(path).read_text() != "output":
            return False
    return True


def is_unlocked(p):
    try:
        for name in p.names[:40]:
            with open(f"second/{name}", "r+") as f:
                fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


killed = [*jobs("many", MANY, False, die), *jobs("locks", 30, True, die)]
aborted = [*jobs("abort", 2, True, os.abort)]
killed_in_exec = [*jobs("killed-exec", 30, False, execute)]
executing = [*jobs("exec", 1, False, execute)]
exiting = [*jobs("exit", 5, False, lambda: None), *jobs("thread", 1, False, exit_in_thread),
           *jobs("handler", 1, False, exit_in_handler)]
witnesses = Witnesses(mounts)
# They write before the outage, in which a write could wait. A timer stores the files after a second, in this order.
everybody = killed + killed_in_exec + executing + exiting + aborted
killed += aborted
for p in everybody:
    p.began = time.monotonic()
    p.go()
    p.await_step()

with stopped(nodes[0]), stopped(nodes[1]):
    may_be_stored = [p.dir for p in everybody if time.monotonic() - p.began > 0.9]
    start_calls(everybody)
    for p in killed_in_exec:
        p.kill(signal.SIGKILL)
    witnesses.outlast()
    early = [p.dir for p in exiting + executing if p.has_ended()]
    if early and set(early) <= set(may_be_stored):
        sys.exit(os.EX_TEMPFAIL)
    assert not early, f"these have not waited: {early}"
    await_all("ended", Program.has_ended, killed + killed_in_exec)
    if is_long:
        await_all("were let go", Program.has_ended, exiting, 50)
        assert not any(p.has_ended() for p in executing), "an exec can be killed, so it has no reason to give up"
await_all("ended", Program.has_ended, everybody, 60)
assert all(p.status == 0 for p in exiting + executing)
await_all("had their files stored", is_complete, everybody, 60)
await_all("released their locks", is_unlocked, killed, 60)
for p in exiting if is_long else ():
    log = Path(f"{p.mount}.log").read_text()
    assert all(f"-inum {os.stat(f'second/{name}').st_ino})" in log for name in p.names), f"the log lacks files of {p.dir}"
END
for _ in 1 2 3; do
    majority=$(for i in $(majority_without guest.log); do node_pid "$i"; done)
    # shellcheck disable=SC2086 # a list
    PYTHONPATH=$top/tests/lib python3 "$T/exits.py" "$majority" "$(by_tier short long)" $kinds
    status=$?
    [ $status = 75 ] || break
    say "the files were stored before the outage"
    for kind in $kinds; do rm -r "$kind/$kind"-* || fail "remove the files"; done
done
[ "$status" = 0 ] || fail "an exit has gone wrong"
for kind in $kinds; do
    grep -q "no longer waits for a file" "$kind.log" || fail "$kind has logged no file"
    unmount "$T/$kind" || fail "unmount"
done
