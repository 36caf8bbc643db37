#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/lock
# Mounts hang just after an unlock under a delegation, with its writes still buffered, until their sessions time out.
# If another mount has had the lock meanwhile, those writes are lost with an error. Otherwise they survive.
# The writes of a bystander survive in both cases.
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
import os, signal, subprocess, sys
from fcntl import LOCK_UN, flock
from lock_holders import Place, Process, Writer, await_true, read_under_lock, run, server_of, take_alone


def unlock_and_stop(lock, server):
    flock(lock, LOCK_UN)
    os.kill(server, signal.SIGSTOP)


class Debtor:
    def __init__(self, mount):
        self.place, self.server, locker = Place(mount), server_of(mount), Process()
        self.writer, lock = Writer(locker, self.place), locker.open(self.place.lock)
        assert not self.writer.has_error()  # a write-back log would be lost in any case
        self.bystander = Writer(Process(), Place(mount))
        assert not self.bystander.has_error()
        locker(take_alone, lock)
        self.bystander.write()
        self.writer.write()
        locker(unlock_and_stop, lock, self.server)


def have_timed_out(mounts):
    sessions = subprocess.check_output(["raftfsctl", "-c", "cluster/admin.conf", "session", "list"], text=True)
    return not any(f"/{mount}" in sessions for mount in mounts)


def sessions_time_out(kinds):
    taken, spared = ([Debtor(f"{kind}-{case}") for kind in kinds] for case in ("taken", "spared"))
    try:
        seen = [Process()(read_under_lock, d.place.rivals_lock, d.place.rivals_files) for d in taken]
        await_true(lambda: have_timed_out(d.place.mount for d in spared), "the sessions time out", 0.5)
    finally:
        for d in taken + spared:
            os.kill(d.server, signal.SIGCONT)
    for d in spared:
        assert not d.writer.has_error(), f"{d.place.mount} has lost writes"
        d.writer.check(d.place.rival_reads())
    for d, contents in zip(taken, seen):
        assert d.writer.has_error() or contents == d.writer.contents, f"{d.place.mount} reports no loss"
        assert d.place.rival_reads() == contents, f"{d.place.mount} has written after the next holder"
        assert not d.bystander.has_error(), f"{d.place.mount} has lost a bystander's writes"


run([sessions_time_out], [sys.argv[1:]])
PY
