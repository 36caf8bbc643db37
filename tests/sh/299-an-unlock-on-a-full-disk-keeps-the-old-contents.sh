#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest fs/data
# A program unlocks while it is still overwriting a file, on a full disk. The unlock does not take the first part for
# the whole: when the rest does not fit, the program gets an error, and the file has its old contents.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
tmpfs_mount cluster 900m
one_node
for kind in $kinds; do # the copy shares the blocks, so the new contents cannot have their space
    head -c 4M /dev/urandom >"second/$kind" && cp "second/$kind" "second/$kind.old" && : >"second/$kind.lock" || fail "write"
done
is_full() { dd if=/dev/urandom of=second/more bs=1M count=100 oflag=append conv=notrunc,fsync 2>&1 | grep -q "No space"; }
fallocate -l $(($(df -m --output=avail cluster | tail -n 1) - 100))M cluster/other && wait_for 30 is_full || fail "fill the disk"

run_cases <<'PY' || fail "an unlock has ended a rewrite"
import errno, os, sys
from fcntl import LOCK_EX, LOCK_UN, flock
from lock_holders import RIVAL, await_true, is_free, read_file, run


def the_file_is_old_or_new(mount):
    old = read_file(f"{RIVAL}/{mount}.old")
    expected = new = os.urandom(len(old))
    try:
        with open(f"{mount}/{mount}.lock") as lock:
            flock(lock, LOCK_EX)
            with open(f"{mount}/{mount}", "wb") as f:
                f.write(new[:65536])
                f.flush()
                flock(lock, LOCK_UN)
                await_true(lambda: is_free(f"{RIVAL}/{mount}.lock"), "the lock ends")
                f.write(new[65536:])
                f.flush()
                os.fsync(f.fileno())
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
        expected = old
    assert read_file(f"{RIVAL}/{mount}") == expected, "it is neither old nor new"


run([the_file_is_old_or_new], sys.argv[1:])
PY
