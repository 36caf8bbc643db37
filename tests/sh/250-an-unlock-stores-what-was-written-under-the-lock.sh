#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/lock
# Programs keep their data files open, and guard them by a lock file. Whoever of a holder's family writes, and however
# the lock ends, its next holder on another mount reads what was written.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
one_node
add_hidden
run_cases <<'PY' || fail "a write has outlasted its lock"
import os, struct, subprocess, sys
from fcntl import F_OFD_SETLKW, F_UNLCK, F_WRLCK, LOCK_EX, LOCK_SH, LOCK_UN, fcntl, flock, lockf
from lock_holders import Place, Process, Writer, in_thread, read_file, run


def ofd_lock(fd, how):
    fcntl(fd, F_OFD_SETLKW, struct.pack("hhqqi4x", F_WRLCK if how == LOCK_EX else F_UNLCK, 0, 0, 0, 0))


def take_turns(place, locker, writer, *wrapper):
    lock = locker.open(place.lock)
    for call in flock, lockf, ofd_lock:
        locker(call, lock, LOCK_EX)
        writer.write(*wrapper)
        locker(call, lock, LOCK_UN)
        writer.check(place.rival_reads())


def the_locker_writes(mount):
    place, locker = Place(mount), Process()
    take_turns(place, locker, Writer(locker, place))


def another_thread_writes(mount):
    place, locker = Place(mount), Process()
    take_turns(place, locker, Writer(locker, place), in_thread)


def a_child_writes(mount):
    place, locker = Place(mount), Process()
    take_turns(place, locker, Writer(Process(locker), place))


def a_grandchild_writes(mount):
    place, locker = Place(mount), Process()
    take_turns(place, locker, Writer(Process(Process(locker)), place))


def a_child_writes_through_inherited_descriptors(mount):
    place, locker = Place(mount), Process()
    writer = Writer(locker, place)
    writer.process = Process(locker)
    take_turns(place, locker, writer)


def a_grandchild_writes_and_loses_its_parent(mount):
    place, locker = Place(mount), Process()
    child = Process(locker)
    writer, lock = Writer(Process(child), place), locker.open(place.lock)
    locker(flock, lock, LOCK_EX)
    writer.write()
    child.end()
    writer.write()
    locker(flock, lock, LOCK_UN)
    writer.check(place.rival_reads())


def children_lock_for_the_opener_and_its_other_child(mount):
    for is_opener in True, False:
        place, opener = Place(mount), Process()
        lock = opener.open(place.lock)
        taker, releaser = Process(opener), Process(opener)
        writer = Writer(opener if is_opener else Process(opener), place)
        taker(flock, lock, LOCK_EX)
        taker.end()
        writer.write()
        releaser(flock, lock, LOCK_UN)
        writer.check(place.rival_reads())


def a_daemon_inherits_the_lock_from_its_starter(mount):
    for release in (flock, LOCK_UN), (os.close,):
        place, starter = Place(mount), Process()
        lock = starter.open(place.lock)
        starter(flock, lock, LOCK_EX)
        daemon = Process(starter)
        starter.end()
        writer = Writer(daemon, place)
        writer.write()
        daemon(release[0], lock, *release[1:])
        writer.check(place.rival_reads())


def a_shell_writes_between_two_flock_commands(mount):
    """The second flock is forked early, or its exit would flush the shell's output."""
    place = Place(mount)
    script = 'exec 9>"$1" 8<&0; flock 9; (read -r _ <&8; exec flock -u 9) & exec >>"$2"; echo 1; echo 2; kill -STOP $$'
    with subprocess.Popen(["sh", "-c", script, "sh", place.lock, place.log], stdin=subprocess.PIPE) as shell:
        try:
            os.waitpid(shell.pid, os.WUNTRACED)
            shell.stdin.close()
            assert place.rival_reads()[1] == b"1\n2\n", "the next holder misses a line"
        finally:
            shell.kill()


def the_lock_ends_by_a_close(mount):
    place, locker = Place(mount), Process()
    writer = Writer(locker, place)
    for call in flock, lockf, ofd_lock:
        lock = locker.open(place.lock)
        locker(call, lock, LOCK_EX)
        writer.write()
        locker(os.close, lock)
        writer.check(place.rival_reads())


def the_lock_ends_by_the_close_of_another_descriptor(mount):
    place, locker = Place(mount), Process()
    writer = Writer(locker, place)
    locker(lockf, locker.open(place.lock), LOCK_EX)
    writer.write()
    locker(read_file, place.lock)
    writer.check(place.rival_reads())


def the_lock_ends_by_an_exit_that_a_child_outlives(mount):
    for call in flock, lockf:
        place, locker = Place(mount), Process()
        writer = Writer(Process(locker), place)
        locker(call, locker.open(place.lock), LOCK_EX)
        writer.write()
        locker.end()
        writer.check(place.rival_reads())


def the_lock_is_downgraded(mount):
    place, locker = Place(mount), Process()
    writer, lock = Writer(locker, place), locker.open(place.lock)
    for call in flock, lockf:
        locker(call, lock, LOCK_EX)
        writer.write()
        locker(call, lock, LOCK_SH)
        writer.check(place.rival_reads())


def the_lock_is_released_in_several_ranges(mount):
    place, locker = Place(mount), Process()
    writer, lock = Writer(locker, place), locker.open(place.lock)
    locker(lockf, lock, LOCK_EX, 30, 0)
    for start in 10, 0, 20:
        writer.write()
        locker(lockf, lock, LOCK_UN, 10, start)
        writer.check(place.rival_reads(start, 10))


def an_inner_lock_ends_first(mount):
    outer, inner, locker = Place(mount), Place(mount), Process()
    writer, locks = Writer(locker, outer), (locker.open(outer.lock), locker.open(inner.lock))
    locker(flock, locks[0], LOCK_EX)
    writer.write()
    for how in LOCK_EX, LOCK_UN:
        locker(flock, locks[1], how)
    locker(flock, locks[0], LOCK_UN)
    writer.check(outer.rival_reads())


def the_lock_is_taken_again_before_it_ends(mount):
    place, locker = Place(mount), Process()
    writer, lock = Writer(locker, place), locker.open(place.lock)
    for call in flock, lockf:
        locker(call, lock, LOCK_EX)
        writer.write()
        locker(call, lock, LOCK_EX)
        locker(call, lock, LOCK_UN)
        writer.check(place.rival_reads())


def the_lock_file_is_removed_under_the_lock(mount):
    """The next holder makes a new one."""
    place, locker = Place(mount), Process()
    writer = Writer(locker, place)
    locker(flock, locker.open(place.lock), LOCK_EX)
    writer.write()
    locker(os.unlink, place.lock)
    writer.check(place.rival_reads())


def megabytes_are_written(mount):
    place, locker, contents = Place(mount), Process(), os.urandom(3 << 20)
    lock, data = locker.open(place.lock), locker.open(place.data)
    locker(flock, lock, LOCK_EX)
    locker(os.write, data, contents)
    locker(flock, lock, LOCK_UN)
    assert place.rival_reads()[0] == contents, "the next holder misses data"


def count(directory, call):
    lock, data = (os.open(f"{directory}/{name}", os.O_RDWR) for name in ("lock", "data"))
    for _ in range(25):
        call(lock, LOCK_EX)
        os.pwrite(data, b"%9d" % (int(os.pread(data, 9, 0) or 0) + 1), 0)
        call(lock, LOCK_UN)


def two_mounts_count_at_once(mount):
    for call in flock, lockf:
        place, counters = Place(mount), [Process() for _ in range(3)]
        for counter, directory in zip(counters, (place.here, place.here, place.there)):
            counter.start(count, directory, call)
        for counter in counters:
            counter.result()
        total = int(place.rival_reads()[0] or 0)
        assert total == 75, f"they have counted to {total}"


run([the_locker_writes, another_thread_writes, a_child_writes, a_grandchild_writes,
     a_child_writes_through_inherited_descriptors, a_grandchild_writes_and_loses_its_parent,
     children_lock_for_the_opener_and_its_other_child, a_daemon_inherits_the_lock_from_its_starter,
     a_shell_writes_between_two_flock_commands, the_lock_ends_by_a_close, the_lock_ends_by_the_close_of_another_descriptor,
     the_lock_ends_by_an_exit_that_a_child_outlives, the_lock_is_downgraded, the_lock_is_released_in_several_ranges,
     an_inner_lock_ends_first, the_lock_is_taken_again_before_it_ends, the_lock_file_is_removed_under_the_lock,
     megabytes_are_written, two_mounts_count_at_once], sys.argv[1:])
PY
