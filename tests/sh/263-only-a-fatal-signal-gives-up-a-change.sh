#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Signals reach programs whose calls wait for a node. One that the program survives fails no call, except that Ctrl-C
# ends those without an effect. One that ends the program does so, also after a handled one. No signal ends a
# close, so that of a reader must not wait, nor the exit of a writer that has synced.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
kinds=${RAFTFS_KINDS:-plain writeback guest}
cluster_start 1
await_level cluster
for kind in $kinds; do mount_kind "$kind"; done
cat >signals.py <<'END'
import ctypes, errno, fcntl, os, signal, sys, termios
from pathlib import Path
from signal import SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM, SIGUSR1, SIGWINCH
from callers import Program, Witnesses, await_all, new_file, start_calls, stopped

libc = ctypes.CDLL(None, use_errno=True)  # Python would repeat a call after EINTR
long, exists = ctypes.c_long, os.path.lexists
node, mounts = int(sys.argv[1]), sys.argv[2:]

# The flags of the open file f, the call, and whether it has taken effect in the directory d.
CHANGES = {
    "append": (os.O_APPEND | os.O_SYNC, lambda f: libc.write(f, b"new", 3), lambda d: (d / "f").read_text() == "oldnew"),
    "write": (os.O_SYNC, lambda f: libc.write(f, b"new", 3), lambda d: (d / "f").read_text() == "oldnew"),
    "truncate": (0, lambda f: libc.ftruncate(f, long(1)), lambda d: (d / "f").read_text() == "o"),
    "fallocate": (0, lambda f: libc.fallocate(f, 0, long(0), long(9)), lambda d: (d / "f").stat().st_size == 9),
    "chmod": (0, lambda f: libc.fchmod(f, 0o700), lambda d: (d / "f").stat().st_mode & 0o777 == 0o700),
    "setxattr": (0, lambda f: libc.fsetxattr(f, b"user.y", b"y", 1, 0), lambda d: "user.y" in os.listxattr(d / "f")),
    "create": (0, lambda f: libc.open(b"g", os.O_CREAT | os.O_EXCL, 0o600), lambda d: exists(d / "g")),
    "mkdir": (0, lambda f: libc.mkdir(b"g", 0o700), lambda d: exists(d / "g")),
    "symlink": (0, lambda f: libc.symlink(b"f", b"g"), lambda d: exists(d / "g")),
    "link": (0, lambda f: libc.link(b"f", b"g"), lambda d: exists(d / "g")),
    "rename": (0, lambda f: libc.rename(b"f", b"g"), lambda d: exists(d / "g")),
    "unlink": (0, lambda f: libc.unlink(b"f"), lambda d: not exists(d / "f")),
}
COMPLETIONS = {"fsync": libc.fsync, "close": libc.close, "unlock": lambda f: libc.flock(f, fcntl.LOCK_UN)}


def service(flags, call, writes_again=False, name="f"):
    for number in SIGHUP, SIGINT, SIGTERM:
        signal.signal(number, lambda *_: None)
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGABRT])
    fd = new_file(name, flags)
    os.write(fd, b"old")
    os.setxattr(fd, "user.x", b"x")
    fcntl.flock(fd, fcntl.LOCK_SH)
    os.fsync(fd)
    yield
    if writes_again:
        os.write(fd, b"new")
    yield
    return ctypes.get_errno() if call(fd) < 0 else 0


def read(f):
    return libc.fgetxattr(f, b"user.x", None, 0)


def lock(f):
    """It reads the list of locks before it changes that."""
    return libc.lockf(f, os.F_TLOCK, long(0))


def reader():
    """As a shell after Ctrl-C, it closes its file. It leaves another descriptor to its exit."""
    os.close(new_file())
    files = [os.open("f", os.O_RDONLY) for _ in range(2)]
    yield
    os.close(files[0])


def synced_writer():
    f = new_file()
    os.write(f, b"synced")
    os.fsync(f)
    yield


def at_terminal(steps):
    os.setsid()
    fcntl.ioctl(os.openpty()[1], termios.TIOCSCTTY, 0)
    return (yield from steps)


def as_daemon(steps):
    os.setsid()
    return (yield from steps)


def add(group, name, signals, *how, effect=None, on=mounts, runs=at_terminal):
    for mount in on:
        p = Program(mount, f"{name}-{signals[-1]:d}", runs(service(*how)))
        p.signals, p.effect = signals, effect
        group.append(p)


SURVIVED = [signal.SIGPIPE, signal.SIGABRT, SIGWINCH, SIGTERM, SIGHUP]
patient, either, interrupted, doomed = [], [], [], []
for name, (flags, call, effect) in CHANGES.items():
    add(patient, name, SURVIVED, flags, call, effect=effect)
    add(either, name, [SIGINT], flags, call, effect=effect)
add(patient, "read", SURVIVED, 0, read)
add(patient, "daemon-read", [SIGINT], 0, read, False, "../read", runs=as_daemon)
add(patient, "daemon-mkdir", [SIGINT], *CHANGES["mkdir"][:2], runs=as_daemon)
add(interrupted, "read", [SIGINT], 0, read, False, "../read")
add(interrupted, "lock", [SIGINT], 0, lock, on={"plain"} & set(mounts))
for name, call in COMPLETIONS.items():
    add(patient, name, SURVIVED + [SIGINT], 0, call, True)
add(patient, "stop", [signal.SIGSTOP], 0, libc.fsync, True)
for fatal in SIGKILL, SIGUSR1, SIGQUIT:
    add(doomed, "doomed", [SIGHUP, fatal], *CHANGES["append"][:2])
finished = [Program(mount, how.__name__, how()) for mount in mounts for how in (reader, synced_writer)]
witnesses = Witnesses(mounts)
everybody = either + interrupted + doomed + patient
for p in everybody:
    p.go()
    p.await_step()

with stopped(node):
    start_calls(everybody + finished)
    for p in everybody:
        p.kill(*(p.signals[:1] if p in doomed else p.signals))
    witnesses.outlast()
    for p in doomed:
        p.kill(p.signals[-1])
    await_all("ended", Program.has_ended, doomed + finished)
for p in patient:
    p.kill(signal.SIGCONT)
await_all("ended", Program.has_ended, everybody, 60)

wrong = [p for p in doomed if p.status != -p.signals[-1]]
wrong += [p for p in finished if p.status != 0]
wrong += [p for p in interrupted if p.status != errno.EINTR]
wrong += [p for p in patient if p.status != 0 or (p.effect and not p.effect(Path(p.dir)))]
wrong += [p for p in either if p.status != (0 if p.effect(Path(p.dir)) else errno.EINTR)]
print("SIGINT has ended", sum(p.status != 0 for p in either), "of", len(either), "changes")
assert not wrong, [(p.dir, p.status) for p in wrong]
END
# shellcheck disable=SC2086 # a list
PYTHONPATH=$top/tests/lib python3 "$T/signals.py" "$(node_pid 1)" $kinds || fail "a signal has done the wrong thing"
for kind in $kinds; do unmount "$T/$kind" || fail "unmount"; done
