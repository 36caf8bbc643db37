#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest
# Programs keep their data files open, and exclude each other by making a name. When the name is gone, other mounts read
# what its holder has written.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
one_node
add_hidden
run_cases <<'PY' || fail "a write has outlasted its lock"
import os, subprocess, sys
from lock_holders import Place, Process, Writer, await_true, in_thread, run


def check_after_removal(place, writer):
    assert not os.path.lexists(f"{place.there}/held"), "the name is still there"
    writer.check(place.rival_peeks())


def take_turns(mount, make, remove, *wrapper):
    place, holder = Place(mount), Process()
    writer = Writer(holder, place)
    holder(os.chdir, place.here)
    for _ in range(2):
        holder(*make)
        writer.write(*wrapper)
        holder(*remove)
        check_after_removal(place, writer)


def create(name):
    os.write(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL), b"%d\n" % os.getpid())


def link_unique_file():
    create("unique")
    os.link("unique", "held")
    os.unlink("unique")


def move_directory_in():
    os.mkdir("new")
    create("new/pid")
    os.rename("new", "held")


def move_directory_out():
    os.rename("held", "old")
    os.unlink("old/pid")
    os.rmdir("old")


def by_mkdir(mount):
    take_turns(mount, (os.mkdir, "held"), (os.rmdir, "held"))


def by_symlink(mount):
    take_turns(mount, (os.symlink, "host:1", "held"), (os.unlink, "held"))


def by_link(mount):
    take_turns(mount, (link_unique_file,), (os.unlink, "held"))


def by_mknod(mount):
    take_turns(mount, (os.mkfifo, "held"), (os.unlink, "held"))


def by_exclusive_creation(mount):
    take_turns(mount, (create, "held"), (os.unlink, "held"))


def by_renaming_a_token(mount):
    take_turns(mount, (os.rename, "lock", "held"), (os.rename, "held", "lock"))


def by_renaming_a_directory(mount):
    take_turns(mount, (move_directory_in,), (move_directory_out,))


def another_thread_writes(mount):
    take_turns(mount, (os.mkdir, "held"), (os.rmdir, "held"), in_thread)


def children_make_or_remove_the_name(mount):
    for child_makes, child_removes in (True, False), (False, True), (True, True):
        place, holder = Place(mount), Process()
        maker, remover = (Process(holder) if by_child else holder for by_child in (child_makes, child_removes))
        writer = Writer(holder, place)
        maker(os.mkdir, f"{place.here}/held")
        if child_makes:
            maker.end()
        writer.write()
        remover(os.rmdir, f"{place.here}/held")
        check_after_removal(place, writer)


def a_shell_writes_between_mkdir_and_rmdir(mount):
    """rmdir is forked early, or its exit would flush the shell's output."""
    place = Place(mount)
    script = 'exec 8<&0; mkdir "$1"; (read -r _ <&8; exec rmdir "$1") & exec >>"$2"; echo 1; echo 2; kill -STOP $$'
    with subprocess.Popen(["sh", "-c", script, "sh", f"{place.here}/held", place.log], stdin=subprocess.PIPE) as shell:
        try:
            os.waitpid(shell.pid, os.WUNTRACED)
            shell.stdin.close()
            await_true(lambda: not os.path.exists(f"{place.there}/held"), "rmdir ends")
            assert place.rival_peeks()[1] == b"1\n2\n", "the next holder misses a line"
        finally:
            shell.kill()


def the_files_are_opened_under_the_lock(mount):
    place, holder = Place(mount), Process()
    holder(os.mkdir, f"{place.here}/held")
    writer = Writer(holder, place)
    writer.write()
    holder(os.rmdir, f"{place.here}/held")
    check_after_removal(place, writer)


def megabytes_are_written_to_a_file_that_was_idle(mount):
    place, holder, contents = Place(mount), Process(), os.urandom(3 << 20)
    data = holder.open(place.data)
    holder(os.mkdir, f"{place.here}/held")
    holder(os.write, data, contents)
    holder(os.rmdir, f"{place.here}/held")
    assert place.rival_peeks()[0] == contents, "the next holder misses data"


def count(directory):
    data = os.open(f"{directory}/data", os.O_RDWR)
    for _ in range(25):
        await_true(lambda: try_mkdir(f"{directory}/held"), "the lock is free")
        os.pwrite(data, b"%9d" % (int(os.pread(data, 9, 0) or 0) + 1), 0)
        os.rmdir(f"{directory}/held")


def try_mkdir(path):
    try:
        os.mkdir(path)
    except FileExistsError:
        return False
    return True


def two_mounts_count_at_once(mount):
    place, counters = Place(mount), [Process() for _ in range(3)]
    for counter, directory in zip(counters, (place.here, place.here, place.there)):
        counter.start(count, directory)
    for counter in counters:
        counter.result()
    total = int(place.rival_peeks()[0] or 0)
    assert total == 75, f"they have counted to {total}"


run([by_mkdir, by_symlink, by_link, by_mknod, by_exclusive_creation, by_renaming_a_token, by_renaming_a_directory,
     another_thread_writes, children_make_or_remove_the_name, a_shell_writes_between_mkdir_and_rmdir,
     the_files_are_opened_under_the_lock, megabytes_are_written_to_a_file_that_was_idle, two_mounts_count_at_once],
    sys.argv[1:])
PY
