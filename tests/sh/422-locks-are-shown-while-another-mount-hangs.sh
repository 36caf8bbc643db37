#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock cluster/ctl
# raftfsctl locks asks the mount of its path alone, and does not wait for the one that holds the lock.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
cluster_mount a || fail "mount"
mkdir b && mounts="$mounts $T/b"
raftfs -f -o conf="$T/cluster/client.conf" "$T/b" 2>b.log &
holder=$!
wait_for 20 is_mounted "$T/b" || fail "no second mount"

say "the second mount locks a file often enough to do so by itself, holds the lock, and hangs"
for _ in $(seq 100); do flock b/f true || fail "flock"; done
mkfifo stop
flock b/f sh -c ': >held; cat' <stop &
exec 5>stop
wait_for 10 [ -e held ] || fail "no lock"
hanging=$(server_of $holder)
kill_at_end "$holder" "$hanging"
kill -STOP "$hanging"

# Its session lasts for 30 s. After that the lock is gone, so an answer that has waited shows none.
(raftfsctl locks a/f >listed 2>&1; : >answered) 5>&- &
wait_for 25 [ -e answered ] || fail "no answer"
grep -q "^$(stat -c %i a/f) .*$(hostname)" listed || fail "the holder is not shown: $(cat listed)"
expect_fail raftfsctl locks -- "there are several mounts"
kill -CONT "$hanging"
exec 5>&-
