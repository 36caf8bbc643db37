#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data fs/fuse
# Whatever stores a new file's buffer also stores the attributes that its writer has set. If they are lost, close says
# so, and the file stays private.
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
import fcntl, os, signal
from new_files import *

print("-- an unlock, though the data was written before the lock")
lock = os.open("plain/d/lock", os.O_CREAT | os.O_RDWR)
fd = start("plain/d/locked")
fcntl.lockf(lock, fcntl.LOCK_EX)
set_all(fd)
fcntl.lockf(lock, fcntl.LOCK_UN)
fcntl.lockf(os.open("b/d/lock", os.O_RDWR), fcntl.LOCK_EX)
expect_complete("b/d/locked")

print("-- the removal of a lock directory")
fd = start("plain/d/guarded")
os.mkdir("plain/d/guard")
set_all(fd)
os.rmdir("plain/d/guard")
expect_complete("b/d/guarded")

print("-- a change by another process, which would not hear of a loss")
fd = start("plain/d/foreign")
if (child := os.fork()) == 0:
    os.fchmod(fd, 0o640)
    os._exit(state("b/d/foreign") != "640 0:0 4")
assert os.waitpid(child, 0)[1] == 0, "its chmod was buffered"

print("-- the death of the writer")
if (child := os.fork()) == 0:
    set_all(start("plain/d/killed"))
    os.kill(os.getpid(), signal.SIGKILL)
os.waitpid(child, 0)
expect_complete("b/d/killed")

print("-- a snapshot")
set_all(start("plain/d/kept"))
os.mkdir("plain/.snap/now")
expect_complete("b/d/.snap/now/kept")

print("-- a restart in place")
if (child := os.fork()) == 0:  # first, or its exit would close the file
    os.closerange(3, 100)
    os.kill(os.getpid(), signal.SIGSTOP)
    os.execvp("raftfs", ["raftfs", "--restart", "plain"])
os.waitpid(child, os.WUNTRACED)
fd = set_all(start("plain/d/restarted"))
os.kill(child, signal.SIGCONT)
assert os.waitpid(child, 0)[1] == 0 and close(fd) == 0
expect_complete("b/d/restarted")
PY

# On a busy machine the timer may store the buffer first, so the next two try more than once.
say "a crash loses them"
crash_loses() {
    expect_restart
    python3 - "$(server_pid "$T/plain")" <<'PY'
import errno, os, signal, sys
from new_files import *

name = f"d/crashed{os.getpid()}"
fd = set_all(start(f"plain/{name}"))
os.kill(int(sys.argv[1]), signal.SIGKILL)
sys.exit((close(fd), state(f"b/{name}")) != (errno.EIO, PRIVATE))
PY
}
crash_loses || crash_loses || crash_loses || fail "close reports no loss, or the file is not private and empty"
unmount "$T/plain" && unmount "$T/b" || fail "unmount"

say "so does a disk that fills before the close"
tmpfs_mount small 400m
embedded_mount "$T/mnt" -o data=small/store && await_level small/store || fail "mount"
has_room() { rm -rf mnt/d && mkdir mnt/d && [ "$(df --output=avail -B 1M mnt | tail -n 1)" -gt 150 ]; }
full_disk_loses() {
    wait_for 60 has_room || fail "the disk stays full"
    python3 - <<'PY' >lost || fail "the files of a full disk"
import contextlib, errno, os
from new_files import *

SIZE = 1 << 20
files = {path: set_all(start(path, SIZE)) for path in (f"mnt/d/{i}" for i in range(24))}
with open("small/other", "wb") as other, contextlib.suppress(OSError):
    while True:
        os.posix_fallocate(other.fileno(), os.fstat(other.fileno()).st_size, SIZE)
errors = {path: close(fd) for path, fd in files.items()}
os.unlink("small/other")
for path, error in errors.items():
    if state(path).startswith("600 0:0 "):
        assert error == errno.ENOSPC, f"{path} is lost, and close gives {error}"
        print(path)
    else:  # perhaps in spite of an error: the node may have logged the write before its store failed
        expect_complete(path, SIZE)
PY
    [ -s lost ]
}
full_disk_loses || full_disk_loses || full_disk_loses || fail "no close fails"
unmount "$T/mnt" || fail "unmount"
