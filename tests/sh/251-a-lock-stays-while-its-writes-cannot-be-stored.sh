#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/lock
# The group of a holder's data hangs, and that of its lock works. No other mount gets the lock until the data is stored,
# whether the writer lives or has just been killed.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
two_groups
add_hidden
run_cases "$(node_pid "$hanging")" <<'PY' || fail "a lock has ended too early"
import functools, os, signal, sys
from concurrent.futures import ThreadPoolExecutor
from fcntl import LOCK_EX, LOCK_UN, flock, lockf
from callers import stopped
from lock_holders import Process, Split, await_true, is_free, run, write_spread

node = int(sys.argv[1])


def name_is_free(lock):
    return not os.path.exists(f"{lock}.held")


def lock_stays(is_free, also_hidden=True):
    """Of a generator that prepares, yields, and then writes and begins to release the lock in the outage."""
    def decorate(steps):
        @functools.wraps(steps)
        def case(mounts):
            splits = [Split(mount) for mount in mounts if also_hidden or mount != "hidden"]
            rivals = [Process() for _ in splits]
            holders = [steps(split) for split in splits]
            for holder in holders:
                next(holder)
            with stopped(node):
                with ThreadPoolExecutor(len(holders)) as pool:  # a kill takes a second or two
                    list(pool.map(next, holders))
                for rival, split in zip(rivals, splits):
                    rival.start(is_free, split.rivals_lock)
                early = [split.mount for rival, split in zip(rivals, splits) if rival.result()]
                assert not early, f"unlocked with unstored data on {early}"
            for holder, rival, split in zip(holders, rivals, splits):
                next(holder, None)
                await_true(lambda: rival(is_free, split.rivals_lock), f"{split.mount} unlocks")
                assert split.is_stored(), f"data is missing on {split.mount}"
        return case
    return decorate


@lock_stays(is_free)
def a_child_is_killed_and_its_parent_unlocks_at_once(split):
    parent = Process()
    child = Process(parent)
    lock, data = parent.open(split.lock), child.open(split.data)
    yield
    parent(flock, lock, LOCK_EX)
    child(write_spread, data)
    child.kill()
    parent.begin(flock, lock, LOCK_UN)
    yield
    parent.result()


def unlock_in_halves(lock):
    for start in 0, 10:
        lockf(lock, LOCK_UN, 10, start)


@lock_stays(is_free)
def a_grandchild_is_killed_with_its_parent_and_the_lock_ends_in_halves(split):
    locker = Process()
    child = Process(locker)
    grandchild = Process(child)
    lock, data = locker.open(split.lock), grandchild.open(split.data)
    yield
    locker(lockf, lock, LOCK_EX, 20, 0)
    grandchild(write_spread, data)
    child.end()
    grandchild.kill()
    locker.begin(unlock_in_halves, lock)
    yield
    locker.result()


@lock_stays(is_free, also_hidden=False)  # a hidden process does not end in an outage
def a_stranger_is_killed_before_it_has_stored_its_file(split):
    locker, stranger = Process(), Process()
    lock, data = locker.open(split.lock), stranger.open(split.data)
    yield
    locker(flock, lock, LOCK_EX)
    stranger(write_spread, data)
    stranger.end()
    locker.begin(flock, lock, LOCK_UN)
    yield
    locker.result()


@lock_stays(is_free, also_hidden=False)
def the_locker_is_killed_while_it_unlocks(split):
    locker = Process()
    lock, data = locker.open(split.lock), locker.open(split.data)
    yield
    locker(lockf, lock, LOCK_EX)
    locker(write_spread, data)
    locker.begin(lockf, lock, LOCK_UN)
    locker.end()
    yield


@lock_stays(is_free, also_hidden=False)
def a_stranger_is_killed_together_with_the_locker(split):
    locker, stranger = Process(), Process()
    lock, data = locker.open(split.lock), stranger.open(split.data)
    yield
    locker(flock, lock, LOCK_EX)
    stranger(write_spread, data)
    stranger.kill()
    locker.end()
    yield


def handle_signal():
    signal.signal(signal.SIGUSR1, lambda *_: None)


@lock_stays(name_is_free)
def a_signal_arrives_while_a_lock_name_is_removed(split):
    holder = Process()
    data = holder.open(split.data)
    holder(handle_signal)
    yield
    holder(os.link, split.lock, f"{split.lock}.held")
    holder(write_spread, data)
    holder.begin(os.unlink, f"{split.lock}.held")
    os.kill(holder.pid, signal.SIGUSR1)
    yield
    holder.result()


run([a_child_is_killed_and_its_parent_unlocks_at_once, a_grandchild_is_killed_with_its_parent_and_the_lock_ends_in_halves,
     a_stranger_is_killed_before_it_has_stored_its_file, the_locker_is_killed_while_it_unlocks,
     a_stranger_is_killed_together_with_the_locker, a_signal_arrives_while_a_lock_name_is_removed], [sys.argv[2:]])
PY
