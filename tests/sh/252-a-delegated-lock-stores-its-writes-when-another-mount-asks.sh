#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/lock
# While one mount alone locks a file, its unlocks send nothing, though other files were written under the lock. Those are
# stored before another mount gets the lock, whatever has become of the holder.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
two_groups
run_cases "$(node_pid "$hanging")" <<'PY' || fail "a delegated lock"
import os, re, sys
from fcntl import LOCK_EX, LOCK_UN, flock, lockf
from callers import stopped
from lock_holders import (Place, Process, Split, Writer, await_true, is_free, read_under_lock, run, take_alone,
                          write_spread)

node, ROUNDS = int(sys.argv[1]), 200


def requests(mount):
    return sum(map(int, re.findall(rb"\d+", os.getxattr(mount, "raftfs.requests"))))


def count_requests(mount, call, lock, data):
    before = requests(mount)
    for n in range(ROUNDS):
        call(lock, LOCK_EX)
        os.pwrite(data, b"%5d" % n, 0)
        call(lock, LOCK_UN)
    return requests(mount) - before


def unlocks_send_no_request(mount):
    """A guest does not know of the delegation. A lease that runs out on a busy machine costs some requests."""
    for call in (flock, lockf) if mount != "guest" else ():
        place, locker = Place(mount), Process()
        files = locker.open(place.lock), locker.open(place.data)
        await_true(lambda: locker(count_requests, mount, call, *files) < ROUNDS / 4, "unlocks send few requests")


def in_debt(mount, call=flock):
    """A child has written under its parent's delegated lock, which is free again."""
    place, locker = Place(mount), Process()
    writer, lock = Writer(Process(locker), place), locker.open(place.lock)
    locker(take_alone, lock, call)
    writer.write()
    locker(call, lock, LOCK_UN)
    return place, locker, writer, lock


def another_mount_asks(mount):
    for call in flock, lockf:
        place, _, writer, _ = in_debt(mount, call)
        writer.check(place.rival_reads())


def the_locker_has_ended(mount):
    place, locker, writer, _ = in_debt(mount)
    locker.end()
    writer.check(place.rival_reads())


def the_lock_file_has_been_removed(mount):
    place, locker, writer, lock = in_debt(mount)
    locker(os.close, lock)
    locker(os.unlink, place.lock)
    writer.check(place.rival_reads())


def strangers_have_waited_for_each_other(mount):
    """A wait ends the delegation."""
    place, _, writer, _ = in_debt(mount)
    first, second = Process(), Process()
    locks = first.open(place.lock), second.open(place.lock)
    first(flock, locks[0], LOCK_EX)
    second.begin(flock, locks[1], LOCK_EX)
    first(flock, locks[0], LOCK_UN)
    second.result()
    second(flock, locks[1], LOCK_UN)
    writer.check(place.rival_reads())


def the_other_mount_asks_while_the_lock_is_held_again(mount):
    place, locker, writer, lock = in_debt(mount)
    rival = Process()
    locker(flock, lock, LOCK_EX)
    rival.begin(read_under_lock, place.rivals_lock, place.rivals_files)
    locker(flock, lock, LOCK_UN)
    writer.check(rival.result())


def write_each(lock, files):
    take_alone(lock)
    for fd in files:
        os.write(fd, b"output")
        flock(lock, LOCK_UN)
        flock(lock, LOCK_EX)
    flock(lock, LOCK_UN)


def many_files_are_owed(mount):
    place, locker, names = Place(mount), Process(), range(100)
    locker(write_each, locker.open(place.lock), [locker.open(f"{place.here}/{name}") for name in names])
    contents = Process()(read_under_lock, place.rivals_lock, [f"{place.there}/{name}" for name in reversed(names)])
    assert set(contents) == {b"output"}, f"{contents.count(b'')} files are empty"


def a_debt_that_cannot_be_paid_keeps_only_its_own_lock(mount):
    split, other, locker, stranger, rival = Split(mount), Split(mount), Process(), Process(), Process()
    lock, data, others_lock = locker.open(split.lock), locker.open(split.data), stranger.open(other.lock)
    with stopped(node):
        locker(take_alone, lock)
        locker(write_spread, data)
        locker.begin(flock, lock, LOCK_UN)
        rival.begin(read_under_lock, split.rivals_lock, [])
        stranger(take_alone, others_lock)
        stranger(flock, others_lock, LOCK_UN)
        Process()(read_under_lock, other.rivals_lock, [])
        assert not Process()(is_free, split.rivals_lock), "unlocked with unstored data"
    rival.result()
    assert split.is_stored(), "data is missing"


run([unlocks_send_no_request, another_mount_asks, the_locker_has_ended, the_lock_file_has_been_removed,
     strangers_have_waited_for_each_other, the_other_mount_asks_while_the_lock_is_held_again, many_files_are_owed,
     a_debt_that_cannot_be_paid_keeps_only_its_own_lock], sys.argv[2:])
PY
