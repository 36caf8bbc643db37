#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/lock
# Mounts hang just after an unlock under a delegation, with its writes still buffered, until their sessions time out.
# If another mount has had the lock meanwhile, those writes are lost with an error. Otherwise they survive.
# So it is with the dirty pages of a locked file. A clean mapping and the writes of a bystander survive in both cases.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
kinds=${RAFTFS_KINDS:-plain writeback guest}
cluster_start 1
await_level cluster
mount_kind second
for kind in $kinds; do # each case has a mount of its own
    options=
    [ "$kind" != writeback ] || options=,writeback
    for name in "$kind-taken" "$kind-spared"; do
        RAFTFS_GUESTS="guest-taken guest-spared" cluster_mount "$T/$name" -o "log=$T/$name.log$options" || fail "mount $name"
    done
done
run_cases <<'PY' || fail "a debt in a lost session"
import errno, mmap, os, signal, subprocess, sys
from fcntl import LOCK_EX, LOCK_UN, flock
from lock_holders import Place, Process, Writer, await_true, read_file, read_under_lock, run, server_of, take_alone

mappings = {}  # by descriptor


def unlock_and_stop(locks, server):
    for lock in locks:
        flock(lock, LOCK_UN)
    os.kill(server, signal.SIGSTOP)


def map_file(path):
    fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    os.write(fd, b"old")
    os.fsync(fd)
    mappings[fd] = mmap.mmap(fd, 0)
    return fd


def lock_and_read(fd):
    take_alone(fd)
    assert mappings[fd][:] == b"old"


def change_mapping(fd):
    mappings[fd][:] = b"new"


def replace_under_lock(path):
    """Returns what it has replaced."""
    with open(path, "r+b", 0) as f:
        flock(f, LOCK_EX)
        seen = f.read()
        os.pwrite(f.fileno(), b"own", 0)
        os.fsync(f)
        flock(f, LOCK_UN)
    return seen


def fails_to_sync(fd):
    try:
        os.fsync(fd)
    except OSError as error:
        assert error.errno == errno.EIO, error
        return True
    return False


class Debtor:
    def __init__(self, mount):
        self.place, self.server, locker = Place(mount), server_of(mount), Process()
        self.writer, lock = Writer(locker, self.place), locker.open(self.place.lock)
        self.dirty, self.clean = (locker(map_file, f"{self.place.here}/{name}") for name in ("dirty", "clean"))
        assert not self.writer.has_error()  # a write-back log would be lost in any case
        self.bystander = Writer(Process(), Place(mount))
        assert not self.bystander.has_error()
        for fd in self.dirty, self.clean:
            locker(lock_and_read, fd)
        locker(take_alone, lock)
        self.bystander.write()
        self.writer.write()
        locker(change_mapping, self.dirty)
        locker(unlock_and_stop, [self.clean, self.dirty, lock], self.server)

    def has_lost(self, fd):
        return self.writer.process(fails_to_sync, fd)


def have_timed_out(mounts):
    sessions = subprocess.check_output(["raftfsctl", "-c", "cluster/admin.conf", "session", "list"], text=True)
    return not any(f"/{mount}" in sessions for mount in mounts)


def sessions_time_out(kinds):
    taken, spared = ([Debtor(f"{kind}-{case}") for kind in kinds] for case in ("taken", "spared"))
    try:
        seen = [Process()(read_under_lock, d.place.rivals_lock, d.place.rivals_files) for d in taken]
        pages = [[Process()(replace_under_lock, f"{d.place.there}/{name}") for name in ("dirty", "clean")] for d in taken]
        await_true(lambda: have_timed_out(d.place.mount for d in spared), "the sessions time out", 0.5)
    finally:
        for d in taken + spared:
            os.kill(d.server, signal.SIGCONT)
    for d in spared:
        assert not d.writer.has_error(), f"{d.place.mount} has lost writes"
        d.writer.check(d.place.rival_reads())
        assert not d.has_lost(d.dirty), f"{d.place.mount} has lost pages"
        assert Process()(replace_under_lock, f"{d.place.there}/dirty") == b"new"
    for d, contents in zip(taken, seen):
        assert d.writer.has_error() or contents == d.writer.contents, f"{d.place.mount} reports no loss"
        assert d.place.rival_reads() == contents, f"{d.place.mount} has written after the next holder"
        assert not d.bystander.has_error(), f"{d.place.mount} has lost a bystander's writes"
    for d, (page, _) in zip(taken, pages):
        has_lost = d.has_lost(d.dirty)
        assert Process()(read_file, f"{d.place.there}/dirty") == b"own", f"{d.place.mount} has stored a page after the next holder"
        assert has_lost or page == b"new", f"{d.place.mount} reports no lost page"
        assert not d.has_lost(d.clean), f"{d.place.mount} reports the loss of clean pages"


run([sessions_time_out], [sys.argv[1:]])
PY
