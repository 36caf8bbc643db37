#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/kv cluster/store mr/service
# Any two nodes of a killed cluster of each release migrate it by themselves, have all its data, and finish its jobs and
# moves. The third catches up later. The short form takes one pair for each release.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
if [ $# = 0 ]; then
    for release in $(frozen_releases); do
        RAFTFS_SEED=$((RAFTFS_SEED + 1))
        printf '%s\n' "$release 1 2" "$release 1 3" "$release 2 3" | all_or_one
    done >runs
    run_each 7 <runs
    exit
fi

thaw "$1"
node_start "$2"
node_start "$3"
await_migration
cluster_mount mnt || fail "mount"
has_all_data mnt
jobs_end_right mnt
await_shards

say "the third node returns"
node_start $((6 - $2 - $3))
replicas_agree
[ "$its_level" -lt 8 ] || ctl upgrade | grep -q '^feature level 10 (held' || fail "the hold: $(ctl upgrade)"
[ "$(by_tier short long)" = long ] || exit 0

say "the old sessions expire, and the newest level changes nothing"
flock -w 120 mnt/open/locked true || fail "the lock of a dead mount stays"
same "$(ls -A mnt/open)" locked "the directory with an unlinked file"
ctl --timeout 120 upgrade finish || fail "upgrade finish"
unmount mnt || fail "unmount"
for i in 1 2 3; do node_end $i; done
nodes_start 3
cluster_mount mnt || fail "mount again"
has_all_data mnt
rm -r mnt/early mnt/late mnt/bulk || fail "rm"
[ "$its_level" -lt 6 ] || matches mnt/.snap/second/early early
replicas_agree
