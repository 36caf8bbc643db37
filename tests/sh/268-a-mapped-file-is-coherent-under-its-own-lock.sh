#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock fs/fuse fs/guest
# Two mounts take turns to change a mapped file under its lock. Nobody calls msync(2), and nobody closes the file.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"

cluster_start 1
await_level cluster
mount_kind second

cat >program.py <<'END'
import contextlib, fcntl, os, signal, sqlite3, subprocess, sys, threading
from mapped_locks import Mapped, byte_lock, create, in_child, ofd_lock

kind, server = sys.argv[1], int(sys.argv[2])
ENOUGH_TO_DELEGATE = 8

def pair(name, lock=fcntl.lockf):
    create(f"{kind}/{kind}-{name}")
    return [Mapped(f"{mount}/{kind}-{name}", lock) for mount in (kind, "second")]

def take_turns(here, there):
    for _ in range(5):
        here.add_one()
        there.add_one()
    assert (here.count(), there.count()) == (10, 10), (here.count(), there.count())

def add_alone(file):
    for _ in range(ENOUGH_TO_DELEGATE):
        file.add_one()

def every_kind_of_lock_guards_the_pages():
    for name, lock in ("fcntl", fcntl.lockf), ("flock", fcntl.flock), ("ofd", ofd_lock), ("byte", byte_lock(0)):
        take_turns(*pair(name, lock))

def so_do_the_bytes_that_sqlite_locks_in_its_index():
    for offset in 120, 128:
        take_turns(*pair(f"byte{offset}", byte_lock(offset)))

def so_does_the_lock_of_a_removed_file():
    files = pair("removed")
    os.fchmod(files[0].fd, 0)
    os.unlink(f"{kind}/{kind}-removed")
    take_turns(*files)

def sqlite_reads_each_commit_through_its_mapping():
    both = [sqlite3.connect(f"{mount}/{kind}-db", isolation_level=None) for mount in (kind, "second")]
    both[0].executescript("create table t(n); insert into t values(0)")
    for db in both:
        db.execute("pragma mmap_size = 1000000")
    for n in range(10):
        assert [db.execute("select n from t").fetchall() for db in both] == [[(n,)]] * 2, n
        both[n % 2].execute("update t set n = n + 1")
    for db in both:
        db.close()

def a_downgrade_shows_them_to_readers():
    here, there = pair("downgrade")
    assert there.count() == 0
    with here.locked() as data:
        data[0] = 1
        here.lock(fcntl.LOCK_SH)
        assert there.count() == 1

def a_delegated_lock_leaves_with_them():
    here, there = pair("delegated")
    add_alone(here)
    assert there.count() == ENOUGH_TO_DELEGATE

def so_it_does_after_the_exit_of_its_last_holder():
    here, there = pair("exit")
    in_child(lambda: add_alone(here))
    assert there.count() == ENOUGH_TO_DELEGATE

def threads_that_unlock_at_once_all_return():
    files = [pair(f"thread{i}") for i in range(20)]
    threads = [threading.Thread(target=here.add_one) for here, _ in files]
    for step in threading.Thread.start, threading.Thread.join:
        list(map(step, threads))
    assert all(there.count() == 1 for _, there in files)

# A child that started later would close its copies of the descriptors, which writes the pages back.
def prepare(command):
    child = subprocess.Popen(["sh", "-c", "read -r _; " + command, os.path.abspath(kind)], stdin=subprocess.PIPE)
    def run():
        child.communicate(b"\n")
        assert child.returncode == 0
    return run

def owed_pages_spare_the_next_holder_after_a_lost_session():
    evict = prepare('''ctl="raftfsctl -c cluster/admin.conf"; $ctl session evict --continue \\
        "$($ctl session list --json | jq -r --arg name ":$0" '.[] | select(.name | endswith($name)) | .session')" >/dev/null''')
    here, there = pair("lost")
    add_alone(here)
    os.kill(server, signal.SIGSTOP)
    try:
        evict()
        with there.locked() as data:
            data[0] = 77
        data.flush()
    finally:
        os.kill(server, signal.SIGCONT)
    with contextlib.suppress(OSError):
        os.fsync(here.fd)
    assert there.count() == 77

def they_are_still_owed_after_a_restart():
    restart = prepare('raftfs --restart "$0"')
    (idle, idle_there), (held, held_there) = pair("idle"), pair("held")
    add_alone(idle)
    with held.locked() as data:
        data[0] = 1
        restart()
        data[0] += 1
    assert (idle_there.count(), held_there.count()) == (ENOUGH_TO_DELEGATE, 2)

for test in (every_kind_of_lock_guards_the_pages, so_do_the_bytes_that_sqlite_locks_in_its_index,
             sqlite_reads_each_commit_through_its_mapping,
             so_does_the_lock_of_a_removed_file, a_downgrade_shows_them_to_readers, a_delegated_lock_leaves_with_them,
             so_it_does_after_the_exit_of_its_last_holder, threads_that_unlock_at_once_all_return,
             *[owed_pages_spare_the_next_holder_after_a_lost_session] * (kind == "plain"),
             they_are_still_owed_after_a_restart):
    print(f"-- {kind}:", test.__name__.replace("_", " "), flush=True)
    in_child(test)
END

for kind in plain writeback guest; do
    mount_kind "$kind"
    expect_restart
    PYTHONPATH=$top/tests/lib python3 program.py "$kind" "$(server_pid "$T/$kind")" || fail "the program on $kind"
done
