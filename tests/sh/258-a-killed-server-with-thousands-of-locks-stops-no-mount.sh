#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse fs/guest fs/lock
# A server has locked more files than a mount has workers, and is killed while the group of its data hangs. Its locks
# stay until that data is stored, but other programs go on meanwhile. The short form has several processes, which is faster.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
prlimit --pid $$ --nofile=4096: || skip "too few descriptors"
two_groups
run_cases "$(node_pid "$hanging")" "$(by_tier 25 1)" "$(by_tier 1100 2500)" <<'PY' || fail "the locks of a killed server"
import os, sys
from fcntl import LOCK_EX, lockf
from callers import stopped
from lock_holders import (RIVAL, Process, Split, await_true, is_free, name_in_first_shard, read_file, run, server_of,
                          write_spread)

node, processes, n_files = map(int, sys.argv[1:4])
names = [name_in_first_shard() for _ in range(n_files)]


def lock_all(paths):
    files = [os.open(path, os.O_RDWR) for path in paths]
    for fd in files:
        lockf(fd, LOCK_EX)
    return files


def write_all(files, text):
    for fd in files:
        os.write(fd, text)


def save(path):
    with open(path, "wb") as f:
        f.write(b"text")


def await_workers(pid):
    """Each unlock that waits has one. Returns when they are many, and have stopped becoming more."""
    counts = []

    def are_steady():
        counts.append(len(os.listdir(f"/proc/{pid}/task")))
        return counts[-1] > 500 and counts[-50:] == counts[-1:] * 50
    await_true(are_steady, "the unlocks wait")


def other_programs_go_on(mount):
    split, other, text = Split(mount), Process(), mount.ljust(20).encode()
    servers = [Process() for _ in range(processes)]
    for i, server in enumerate(servers):
        server.start(lock_all, [f"{mount}/{name}" for name in names[i::processes]])
    locked = [(server, server.result(), server.open(split.data)) for server in servers]  # an exit closes the data last
    with stopped(node):
        for server, files, data in locked:
            server(write_all, files, text)
            server(write_spread, data)
        for server in servers:
            server.kill()
        await_workers(server_of(mount))
        other(save, split.lock)
        assert not other(is_free, f"{RIVAL}/{names[0]}"), "unlocked with unstored data"
    for name in names[::49] + names[-1:]:
        await_true(lambda: is_free(f"{RIVAL}/{name}"), "the locks end")
        assert read_file(f"{RIVAL}/{name}") == text and split.is_stored(), "data is missing"


run([other_programs_go_on], sys.argv[4:])
PY
