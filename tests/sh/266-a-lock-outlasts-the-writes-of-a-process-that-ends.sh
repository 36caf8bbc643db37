#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/lock
# Jobs write under a lock and end, while the group of their data hangs and that of their locks works. Their locks stay
# until the data is stored. No other lock waits for that, nor for the data of a living stranger.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
two_groups
cat >jobs.py <<'END'
import fcntl, mmap, os, select, signal, sys, threading
from callers import Program, await_all, new_file, start_calls, stopped
from lock_holders import SPREAD, has_spread, is_free, name_in_first_shard, write_spread

node, mounts = int(sys.argv[1]), sys.argv[2:]


def die():
    os.kill(os.getpid(), signal.SIGKILL)


def killed_with_flock(lock, out):
    fcntl.flock(lock, fcntl.LOCK_EX)
    write_spread(out)
    die()


def killed_with_fcntl(lock, out):
    fcntl.lockf(lock, fcntl.LOCK_EX)
    write_spread(out)
    die()


def exit_after_thread(lock, out):
    fcntl.lockf(lock, fcntl.LOCK_EX)
    writer = threading.Thread(target=write_spread, args=(out,))
    writer.start()
    writer.join()
    yield


def child_is_killed(lock, out):
    fcntl.lockf(lock, fcntl.LOCK_EX)
    if os.fork() == 0:
        write_spread(out)
        die()
    os.wait()
    yield
    fcntl.lockf(lock, fcntl.LOCK_UN)


def killed_with_mapping_child(lock, out):
    """Linux holds the child until its pages are stored."""
    fcntl.lockf(lock, fcntl.LOCK_EX)
    path = os.readlink(f"/proc/self/fd/{out}")
    os.ftruncate(out, SPREAD[-1] + 6)
    os.close(out)
    os.setpgid(0, 0)
    if os.fork() == 0:
        pages = mmap.mmap(new_file(path), 0)
        pages.madvise(mmap.MADV_RANDOM)
        for offset in SPREAD:
            pages[offset:offset + 6] = b"output"
        yield
        os.killpg(0, signal.SIGKILL)
    signal.pause()


def exit_beside_living_writer(lock, out):
    os.close(out)
    fcntl.lockf(lock, fcntl.LOCK_EX)
    yield


def unlock_without_writes(lock, out):
    fcntl.flock(lock, fcntl.LOCK_EX)
    fcntl.flock(lock, fcntl.LOCK_UN)


def job(how, lock, out):
    files = new_file(f"../{lock}"), new_file(f"../{out}")  # an exit closes them in this order
    yield
    yield from how(*files) or ()


def prepare(how):
    for mount in mounts:
        lock, out = name_in_first_shard(), name_in_first_shard()
        p = Program(mount, f"{how.__name__}-{lock}", job(how, lock, out))
        p.mount, p.lock, p.out = mount, lock, out
        yield p


def is_unlocked(p):
    return is_free(f"second/{p.lock}")


def is_stored_once_unlocked(p):
    if not is_unlocked(p):
        return False
    assert has_spread(f"second/{p.out}"), f"{p.dir} has unlocked too early"
    return True


def run_to_end(programs):
    start_calls(programs)
    await_all("ended", Program.has_ended, programs)


def step(programs):
    for p in programs:
        p.go()
    for p in programs:
        p.await_step()


for how in killed_with_flock, killed_with_fcntl, child_is_killed, exit_after_thread:
    programs, later = list(prepare(how)), list(prepare(unlock_without_writes))
    is_killed = how in (killed_with_flock, killed_with_fcntl)
    with stopped(node):
        if is_killed:
            run_to_end(programs)
        else:
            step(programs)
            start_calls(programs)
        run_to_end(later)  # meanwhile an early unlock would have arrived
        early = [p.dir for p in programs if is_unlocked(p)]
        assert not early, f"these have unlocked with unstored data: {early}"
    await_all("unlocked", is_stored_once_unlocked, programs, 60)
    await_all("ended", Program.has_ended, programs, 60)
    assert all(p.status == (-signal.SIGKILL if is_killed else 0) for p in programs)

programs = list(prepare(killed_with_mapping_child))
step(programs)  # a mapping reads its pages first
with stopped(node):
    run_to_end(programs)
    # A mount that has dropped the pages before the outage has stored them. Then the child ends, and its pipe with it.
    await_all("stored their pages", lambda p: select.select([p.done], [], [], 0)[0], list(filter(is_unlocked, programs)))
await_all("unlocked", is_stored_once_unlocked, programs, 60)

programs = list(prepare(exit_beside_living_writer))
with stopped(node):
    step(programs)
    for p in programs:
        write_spread(new_file(f"{p.mount}/{p.out}"))
    run_to_end(programs)
    await_all("unlocked", is_unlocked, programs)
END
# shellcheck disable=SC2086 # a list
PYTHONPATH=$top/tests/lib python3 "$T/jobs.py" "$(node_pid "$hanging")" $kinds || fail "a lock has ended at the wrong time"
for kind in $kinds; do unmount "$T/$kind" || fail "unmount"; done
