#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# A backup whose node restarts starts again from a snapshot, which outlives neither the command nor the disk's space.
. "$(dirname "$0")/lib.sh"
tmpfs_mount cluster 2G
cluster_start 1
await_level cluster
for shard in 1 2 3 4; do head -c 1000000 /dev/urandom | ctl put $shard:key - || fail "put"; done
snapshots_are() { ctl snapshot list --json | jq -e "[.snapshots[].kind] == [$1]"; }
says() { grep -q "$1" backup.log || fail "the backup does not say: $1"; }

# A pipe in the place of the unfinished file stops an attempt, from hold until release.
hold() { exec 3<b/unfinished && head -c 100000 <&3 >/dev/null && rm b/unfinished || fail "no attempt begins"; }
release() { cat <&3 >/dev/null; }
lose_first_attempt() { # COMMAND...: makes the file of the second one
    rm -rf b && mkdir b && mkfifo b/unfinished || fail "mkfifo"
    raftfsctl -c "$T/cluster/admin.conf" backup b >backup.log 2>&1 &
    backup=$!
    hold
    "$@" b/unfinished
    # The node might get the moment back from its log, but only if it is one of the last four.
    for _ in 1 2 3 4; do ctl backup other >/dev/null || fail "another backup"; done
    node_kill 1
    nodes_start 1 3<&-
    release
}
is_whole() { raftfsctl backup verify b | grep -q "whole, .* with 4.0 MB" || fail "$(raftfsctl backup verify b 2>&1)"; }

say "the second attempt succeeds, and the next backup builds on it"
lose_first_attempt truncate -s 9M
wait $backup || fail "the backup"
says "starting again, from a snapshot"
is_whole
snapshots_are '' >/dev/null || fail "its snapshot is left"
ctl backup status | grep -q "succeeded .* ago$" || fail "the status: $(ctl backup status)"
ctl backup --json b | jq -e '.since and .bytes < 100000' >/dev/null || fail "the next backup"

say "a kill leaves no backup, and a snapshot of the kind that expires"
lose_first_attempt mkfifo
hold
kill -KILL $backup
wait $backup
snapshots_are '"job"' >/dev/null || fail "$(ctl snapshot list)"
same "$(raftfsctl backup list b)" "" "backups"
ctl snapshot remove "$(ctl snapshot list --json | jq -r '.snapshots[0].name')" >/dev/null || fail "remove"

say "it gives up the snapshot when the disk fills, even while its own disk hangs"
lose_first_attempt mkfifo
hold
# Reads of a removed snapshot fail only a little later. Its space shows when.
held_bytes() { ctl snapshot list --json | jq -e ".held_bytes $1"; }
ctl del 4:key >/dev/null && wait_for 60 held_bytes '> 0' || fail "the snapshot holds nothing"
mount -o "remount,size=$(($(df -m --output=used cluster | tail -n 1) + 80))M" cluster || fail "remount"
wait_for 60 held_bytes '== 0' || fail "the snapshot stays"
release
! wait $backup || fail "the backup has succeeded"
says "the disk of n1 became nearly full"

say "a full cluster takes no snapshot, and is backed up without one"
lose_first_attempt touch
wait $backup || fail "the backup"
says "trying without one"
raftfsctl backup verify b >/dev/null || fail "verify"
