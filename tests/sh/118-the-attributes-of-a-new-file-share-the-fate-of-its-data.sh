#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data fs/fuse
# Whatever stores a new file's buffer also stores the attributes that its writer has set. No later change overtakes
# them. If they are lost, close says so, and the file stays private.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to give files away"
export PYTHONPATH="$top/tests/lib"
cluster_start 1
mount_kind plain
cluster_mount "$T/b" && mkdir plain/d || fail "mount"

python3 - <<'PY' || fail "the order of changes"
import contextlib, fcntl, os
from new_files import *

wrong = []
def expect(what, got, wanted):
    if got != wanted:
        wrong.append(f"{what}: {got} is not {wanted}")

print("-- the former owner has no rights once a chown has returned")
theirs = os.open("b/d/taken", os.O_CREAT | os.O_RDWR, 0o600)
os.fchown(theirs, 5, 5)
fd = os.open("plain/d/taken", os.O_RDWR)
os.write(fd, b"text")
os.fchown(fd, 0, 0)
os.seteuid(5)
with contextlib.suppress(PermissionError):
    os.fchmod(theirs, 0o666)
os.seteuid(0)
os.close(fd)
expect("a file that root has taken", state("b/d/taken"), "600 0:0 4")

print("-- no later change on this mount comes first, even by another process")
marker = os.open("plain/d/marker", os.O_CREAT | os.O_RDWR)
os.mkdir("plain/d/stage")
for name, change in {
    "create": lambda: os.open("plain/d/done", os.O_CREAT),
    "rename": lambda: os.rename("plain/d/stage", "plain/d/live"),
    "write": lambda: os.write(marker, b"done"),
    "mkdir": lambda: os.mkdir("plain/d/guard"),
    "rmdir": lambda: os.rmdir("plain/d/guard"),
    "chmod": lambda: os.fchmod(marker, 0o600),
    "setxattr": lambda: os.setxattr(marker, "user.done", b"1"),
    "removexattr": lambda: os.removexattr(marker, "user.done"),
    "lock": lambda: fcntl.flock(marker, fcntl.LOCK_EX),
    "unlock": lambda: fcntl.flock(marker, fcntl.LOCK_UN),
}.items():
    go, told = os.pipe()
    if (child := os.fork()) == 0:  # first, or its exit would close the file
        os.read(go, 1)
        change()
        os._exit(state(f"b/d/{name}") != COMPLETE.format(4))
    fd = start_buffered(name)
    os.write(told, b"!")
    expect(f"the status after a {name}", os.waitpid(child, 0)[1], 0)
    os.close(fd)

print("-- a later change on another mount comes later")
for name, mode, change, wanted in (
    ("restricted", 0o666, lambda path: os.chmod(path, 0o600), "600 5:6 4"),
    ("restored", 0o666, lambda path: (os.chmod(path, 0o400), os.chmod(path, 0o600)), "600 5:6 4"),
    ("executable", 0o644, lambda path: os.chmod(path, os.stat(path).st_mode | 0o100), "744 5:6 4"),
    ("setuid", None, lambda path: os.chmod(path, 0o4755), "4755 5:6 4"),
    ("returned", None, lambda path: os.chown(path, 0, 0), "600 0:0 4"),
    ("returned_open", None, lambda path: os.fchown(os.open(path, os.O_RDONLY), 0, 0), "600 0:0 4"),
):
    fd = start_buffered(name)
    if mode:
        os.fchmod(fd, mode)
    change(f"b/d/{name}")
    expect(f"the close of {name}", close(fd), 0)
    expect(name, state(f"b/d/{name}"), wanted)
assert not wrong, "\n".join(wrong)
PY

expect_restart
python3 - <<'PY' || fail "what stores them"
import os, signal
from new_files import *

print("-- a change by another process, which would not hear of a loss")
fd = start("plain/d/foreign")
if (child := os.fork()) == 0:
    os.fchown(fd, 5, 6)
    os._exit(state("b/d/foreign") != COMPLETE.format(4))
assert os.waitpid(child, 0)[1] == 0, "its chown was buffered"

print("-- the death of the writer")
if (child := os.fork()) == 0:
    start_buffered("killed")
    os.kill(os.getpid(), signal.SIGKILL)
os.waitpid(child, 0)
expect_complete("b/d/killed")

print("-- a snapshot")
start_buffered("kept")
os.mkdir("plain/.snap/now")
expect_complete("b/d/.snap/now/kept")

print("-- a restart in place")
if (child := os.fork()) == 0:  # first, or its exit would close the file
    os.closerange(3, 100)
    os.kill(os.getpid(), signal.SIGSTOP)
    os.execvp("raftfs", ["raftfs", "--restart", "plain"])
os.waitpid(child, os.WUNTRACED)
fd = start_buffered("restarted")
os.kill(child, signal.SIGCONT)
assert os.waitpid(child, 0)[1] == 0 and close(fd) == 0
expect_complete("b/d/restarted")
PY

# On a busy machine the timer may store the buffer first, so this tries more than once.
say "a crash loses them"
crash_loses() {
    expect_restart
    python3 - "$(server_pid "$T/plain")" <<'PY'
import contextlib, errno, os, signal, sys
from new_files import *

name = f"crashed{os.getpid()}"
fd = start_buffered(name)
os.kill(int(sys.argv[1]), signal.SIGKILL)
with contextlib.suppress(OSError):  # it was meant for the new owner
    os.fchmod(fd, 0o4755)
sys.exit((close(fd), state(f"b/d/{name}")) != (errno.EIO, PRIVATE))
PY
}
crash_loses || crash_loses || crash_loses || fail "close reports no loss, or the file is not private and empty"
unmount "$T/plain" && unmount "$T/b" || fail "unmount"
