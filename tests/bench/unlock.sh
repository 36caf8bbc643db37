#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# unlock.sh - what an unlock costs, alone and while other processes keep writing, and a write while a lock is held.
#
#   SYSTEMS='raftfs@OLD raftfs' sh tests/bench/unlock.sh     the builds take turns; prints medians in microseconds
. "$(dirname "$0")/../lib/bench.sh"
: "${SYSTEMS:=raftfs}"
system_select "${SYSTEMS%% *}"
PATH=$build:$build/cluster/ctl:$PATH # an older mount could not use newer nodes
cluster_start 3
await_level cluster
ctl cert add guest --subtree / >/dev/null || fail "cert add"
cat >unlock.py <<'END'
import fcntl, os, statistics, sys, time

mounts = sys.argv[1:]


def timed(call, *arguments):
    began = time.perf_counter()
    call(*arguments)
    return (time.perf_counter() - began) * 1e6


def new_file(mount, name):
    return os.open(f"{mount}/{mount}-{name}", os.O_RDWR | os.O_CREAT)


def start_writer(mount, name):
    if pid := os.fork():
        return pid
    file = new_file(mount, name)
    while True:
        os.pwrite(file, b"line", 0)
        time.sleep(0.02)


def unlock(lock, seconds):
    fcntl.lockf(lock, fcntl.LOCK_EX)
    time.sleep(seconds)
    return timed(fcntl.lockf, lock, fcntl.LOCK_UN)


def row(title, rounds, measure):
    samples = [[measure(mount) for mount in mounts] for _ in range(rounds)]
    medians = [statistics.median(column) for column in zip(*samples)]
    print(f"{title:44}", *(f"{m:7.0f}" for m in medians), f"  {medians[-1] / medians[0]:.2f}", flush=True)


locks, outputs = ({mount: new_file(mount, name) for mount in mounts} for name in ("lock", "output"))


def unlocks(title):
    for ms, rounds in (0, 2000), (20, 100), (200, 15):
        row(f"unlock after {ms} ms, {title}", rounds, lambda mount: unlock(locks[mount], ms / 1000))


def unlocks_of_a_sibling(title):
    """It opens its own descriptors, because the writers descend from the process that has opened the others."""
    if pid := os.fork():
        os.waitpid(pid, 0)
        return
    locks.update({mount: new_file(mount, "other-lock") for mount in mounts})
    unlocks(title)
    os._exit(0)


# An unlock owes what the locker's children have written, but nothing for other writers.
for count, title, measure in (0, "0 writers", unlocks), (10, "10 writers", unlocks_of_a_sibling), (10, "10 children", unlocks):
    writers = [start_writer(mount, i) for mount in mounts for i in range(count)]
    measure(title)
    for pid in writers:
        os.kill(pid, 9)
        os.waitpid(pid, 0)
for lock in locks.values():
    fcntl.lockf(lock, fcntl.LOCK_EX)
row("write of 4 KiB under a lock", 100,
    lambda mount: statistics.median(timed(os.pwrite, outputs[mount], bytes(4096), 0) for _ in range(100)))
END
for certificate in client guest; do
    set --
    for system in $SYSTEMS; do
        system_select "$system"
        PATH=$build/fs/fuse:$PATH mount_with "$T/$certificate$#" -o "conf=$T/cluster/$certificate.conf" || fail "mount"
        set -- "$@" "$certificate$#"
    done
    say "$certificate: $SYSTEMS; the ratio of the last to the first"
    python3 unlock.py "$@" || fail "the measurement"
done
