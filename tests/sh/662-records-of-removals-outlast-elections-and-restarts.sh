#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/activity
# Records of removals are found after an election, and after restarts of nodes and mounts. removed-keep 0 erases them.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/activity.sh"
cluster_start 3
await_level cluster
cluster_mount "$T/mnt" || fail "mount"
remove() { touch "mnt/$1" && rm "mnt/$1" || fail "remove $1"; }

# The mount waits only a second for the leader, so a busy machine may need several tries.
expect_flush() { # COMMAND
    for _ in 1 2 3 4 5; do
        remove "$1"
        "$1" || fail "$1"
        ! wait_for 2 has_record "/$1" true || return 0
    done
    fail "$1 loses records"
}
remount() { unmount "$T/mnt" && cluster_mount "$T/mnt"; }
restart() { expect_restart && raftfs --restart "$T/mnt"; }
say "a mount sends its last records"
expect_flush remount
expect_flush restart

say "the leader dies"
old=$(leader)
node_kill "$old"
remove later
expect_record /later true
expect_fail ctl removed /never -- "n$old did not answer"
node_start_and_meet "$old"
expect_record /remount true
all_answer() { ctl removed --json /later >later.json && jq -e '.unanswered == []' later.json; }
wait_for 60 all_answer || fail "not all nodes answer: $(cat later.json)"
same "$(jq '.records | length' later.json)" 1 "records of one removal"

say "removed-keep 0"
is_erased() { [ -z "$(find cluster/n?/removed -type f)" ]; }
! is_erased 2>/dev/null || fail "no node has a file of records"
ctl set removed-keep 0 || fail "set"
wait_for 60 is_erased || fail "records remain"
remove unseen
unmount "$T/mnt" || fail "unmount"
wait_for 30 sh -c "raftfsctl -c cluster/admin.conf removed /unseen 2>&1 | grep 'removed-keep is 0'" || fail "it does not say why"
is_erased 2>/dev/null || fail "a removal was recorded"

say "a private store records nothing"
embedded_mount "$T/mnt" || fail "mount a private store"
await_level store
remove private
restart || fail "restart"
expect_fail raftfsctl -c store/admin.conf removed /private -- "private store"
same "$(find store -name removed)" "" "directories of records"
