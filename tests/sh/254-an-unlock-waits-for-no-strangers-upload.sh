#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/lock
# Files are being written whose group hangs. Locks that do not guard them end all the same, names are removed, and other
# mounts read what is stored.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
two_groups
mount_kind elsewhere
run_cases "$(node_pid "$hanging")" <<'PY' || fail "a call has waited for an upload"
import mmap, os, sys
from fcntl import LOCK_EX, LOCK_UN, flock, lockf
from callers import stopped
from lock_holders import SPREAD, Process, Split, name_in_first_shard, read_under_lock, run, server_of, write_spread

node, MIB = int(sys.argv[1]), 1 << 20


def hand_over(split, locker, *release):
    locker(*release)
    Process()(read_under_lock, split.rivals_lock, [])


def lock_beside(split, locker, writer, calls=(flock, lockf)):
    data = writer.open(split.data)
    with stopped(node):
        for call in calls:
            lock = locker.open(split.lock)
            for release in (call, lock, LOCK_UN), (os.close, lock):
                locker(call, lock, LOCK_EX)
                writer(write_spread, data)
                hand_over(split, locker, *release)


def a_sibling_writes(mount):
    parent = Process()
    lock_beside(Split(mount), Process(parent), Process(parent))


def the_parent_writes(mount):
    """An flock may be held for the parent, so its close does wait."""
    parent = Process()
    lock_beside(Split(mount), Process(parent), parent, [lockf])


def the_locker_wrote_before_it_locked(mount):
    split, locker = Split(mount), Process()
    lock, data = locker.open(split.lock), locker.open(split.data)
    with stopped(node):
        locker(write_spread, data)
        locker(flock, lock, LOCK_EX)
        hand_over(split, locker, flock, lock, LOCK_UN)


def a_stranger_waits_in_its_own_unlock(mount):
    split, other, locker, stranger = Split(mount), Split(mount), Process(), Process()
    lock, others_lock, data = locker.open(split.lock), stranger.open(other.lock), stranger.open(other.data)
    with stopped(node):
        locker(flock, lock, LOCK_EX)
        stranger(flock, others_lock, LOCK_EX)
        stranger(write_spread, data)
        stranger.begin(flock, others_lock, LOCK_UN)
        hand_over(split, locker, flock, lock, LOCK_UN)


def change_mapping(fd):
    global pages
    os.ftruncate(fd, SPREAD[-1] + 1)
    pages = mmap.mmap(fd, 0)
    pages.madvise(mmap.MADV_RANDOM)
    for offset in SPREAD:
        pages[offset] = 1


def sync_mapping():
    pages.flush()


def unlock_beside_hanging_victim(mount, locker, victim):
    """Linux lets no signal end a close that another filesystem has not answered."""
    split, mapper, database = Split(mount), Process(), name_in_first_shard()
    mapper(change_mapping, mapper.open(split.data))
    lock = locker.open(split.lock)
    locker(flock, lock, LOCK_EX)
    victim.open(f"{mount}/{database}")
    copy = victim.open(f"elsewhere/{name_in_first_shard()}")
    with stopped(node), stopped(server_of("elsewhere")):
        mapper.begin(sync_mapping)
        victim.begin(os.close, copy)
        victim.kill()
        hand_over(split, locker, flock, lock, LOCK_UN)
        assert not victim.has_ended(), "the victim does not hang"


def a_killed_stranger_hangs_elsewhere_while_pages_are_written(mount):
    unlock_beside_hanging_victim(mount, Process(), Process())


def a_killed_child_hangs_elsewhere_while_pages_are_written(mount):
    locker = Process()
    unlock_beside_hanging_victim(mount, locker, Process(locker))


def a_name_is_removed_beside_a_siblings_writes(mount):
    split, parent = Split(mount), Process()
    remover, writer = Process(parent), Process(parent)
    data = writer.open(split.data)
    with stopped(node):
        remover(os.link, split.lock, f"{split.lock}.held")
        writer(write_spread, data)
        remover(os.unlink, f"{split.lock}.held")


def a_writer_removes_a_name_that_it_has_not_made(mount):
    split, writer, stranger = Split(mount), Process(), Process(Process())
    data = writer.open(split.data)
    with stopped(node):
        stranger(os.link, split.lock, f"{split.lock}.held")
        writer(write_spread, data)
        writer(os.unlink, f"{split.lock}.held")
        writer(os.unlink, split.lock)


def a_writer_removes_a_name_that_is_newer_than_its_writes(mount):
    split, writer = Split(mount), Process()
    data = writer.open(split.data)
    with stopped(node):
        writer(write_spread, data)
        writer(os.link, split.lock, f"{split.lock}.held")
        writer(os.unlink, f"{split.lock}.held")


def upload(fd):
    for offset in SPREAD:
        os.pwrite(fd, bytes(MIB // 16), offset)


def an_uploader_removes_its_temporary_names(mount):
    """One is older than the open, and one is made during the upload. A guest's upload is at its node already, and is stored."""
    if mount == "guest":
        return
    split, uploader = Split(mount), Process()
    uploader(os.link, split.lock, f"{split.lock}.older")
    data = uploader.open(split.data)
    with stopped(node):
        uploader(upload, data)
        uploader(os.link, split.lock, f"{split.lock}.newer")
        uploader(upload, data)
        for name in "older", "newer":
            uploader(os.unlink, f"{split.lock}.{name}")


def look_into(path):
    with open(path, "rb", 0) as f:
        return os.stat(path).st_size, f.read(100)


def another_mount_looks_into_an_upload(mount):
    split, uploader = Split(mount), Process()
    data = uploader.open(split.data)
    uploader(os.write, data, b"head")
    uploader(os.fsync, data)
    with stopped(node):
        uploader(upload, data)
        assert Process()(look_into, split.rivals_data) == (4, b"head")


run([a_sibling_writes, the_parent_writes, the_locker_wrote_before_it_locked, a_stranger_waits_in_its_own_unlock,
     a_killed_stranger_hangs_elsewhere_while_pages_are_written, a_killed_child_hangs_elsewhere_while_pages_are_written,
     a_name_is_removed_beside_a_siblings_writes, a_writer_removes_a_name_that_it_has_not_made,
     a_writer_removes_a_name_that_is_newer_than_its_writes, an_uploader_removes_its_temporary_names,
     another_mount_looks_into_an_upload], sys.argv[2:])
PY
