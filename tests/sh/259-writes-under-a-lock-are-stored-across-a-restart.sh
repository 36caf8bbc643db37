#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/lock fs/saved
# The serving process is replaced or crashes at each step of a program that writes under a lock. The next holder reads
# what was written. After a crash the writer may get an error instead, and then its writes never land.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
one_node
run_cases <<'PY' || fail "a write has outlasted its lock"
import os, signal, subprocess, sys
from fcntl import LOCK_EX, LOCK_UN, flock, lockf
from lock_holders import Place, Process, Writer, await_true, run, server_of, take_alone


def restart(mount, crashes):
    with open(".restarts", "a") as expected:
        print(file=expected)
    if crashes:
        server = server_of(mount)
        os.kill(server, signal.SIGKILL)
        await_true(lambda: server_of(mount) not in (server, None), "a new process serves")
    else:
        subprocess.run(["raftfs", "--restart", mount], check=True)
    if mount == "writeback":
        os.setxattr(mount, "raftfs.writeback", b"resume")


def restart_after(mount, step, steps_of, read=Place.rival_reads):
    """The steps take the lock, write, and release it."""
    for crashes in False, True:
        place, holder = Place(mount), Process()
        writer = Writer(holder, place)
        take, release = steps_of(place, holder)
        for name, call in ("take", lambda: holder(*take)), ("write", writer.write), ("release", lambda: holder(*release)):
            call()
            if name == "take":
                assert not writer.has_error()  # this stores a write-back log
            if name == step:
                restart(mount, crashes)
        contents = read(place)
        if not (crashes and step != "take" and writer.has_error()):
            writer.check(contents)
        assert place.rival_peeks() == contents, "a write has landed after the next holder's read"


def by_flock(place, holder):
    lock = holder.open(place.lock)
    return (flock, lock, LOCK_EX), (flock, lock, LOCK_UN)


def by_delegated_lockf(place, holder):
    lock = holder.open(place.lock)
    return (take_alone, lock, lockf), (lockf, lock, LOCK_UN)


def by_name(place, _):
    return (os.mkdir, f"{place.here}/held"), (os.rmdir, f"{place.here}/held")


def after_a_lock(mount):
    restart_after(mount, "take", by_flock)


def after_a_write_under_a_lock(mount):
    restart_after(mount, "write", by_flock)


def after_an_unlock_under_a_delegation(mount):
    restart_after(mount, "release", by_delegated_lockf)


def after_a_name_is_made(mount):
    restart_after(mount, "take", by_name, Place.rival_peeks)


def after_a_write_under_a_name(mount):
    restart_after(mount, "write", by_name, Place.rival_peeks)


run([after_a_lock, after_a_write_under_a_lock, after_an_unlock_under_a_delegation, after_a_name_is_made,
     after_a_write_under_a_name], sys.argv[1:])
PY
