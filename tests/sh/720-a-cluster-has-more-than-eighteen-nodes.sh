#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# Nine voters and more than nine learners hold data, are all shown, and outlive the leader. NODES sets their number.
. "$(dirname "$0")/lib.sh"
need_fuse
all=${NODES:-$(by_tier 21 64)}
groups=$(((all + 2) / 3))
if [ "$all" -gt 21 ]; then # one disk is too slow for so many logs, and health would say so
    [ "$(awk '/^MemAvailable/ { print $2 }' /proc/meminfo)" -gt $((all * 256 * 1024)) ] || skip "too little memory"
    tmpfs_mount cluster $((all * 320))m
fi
cluster_start 9
json() { ctl status --json | jq -cer "$1"; }
wait_for 60 json ".config > 0 and .shards_moving == 0" || fail "no groups: $(ctl status)"
cluster_mount mnt || fail "mount"
cp -r "$top/cluster/kv" mnt/before || fail "copy"

say "the cluster grows to $all nodes"
for i in $(seq 10 "$all"); do node_come "$i" add "n$i=127.0.0.1:$(free_port)"; done
same "$(json '.groups[0].learner_ids | length')" $((all - 9)) "learners"
[ "$all" -lt 64 ] || expect_fail ctl node add "n65=127.0.0.1:$(free_port)" -- "at most 64 nodes"

say "each of them gets a replica, and status knows how far each is"
ctl --timeout 300 rebalance >said 2>&1 || fail "rebalance: $(cat said)"
same "$(json '[.groups[] | select(.gid > 0) | .home[]] | unique | length')" "$all" "nodes with replicas"
wait_for 60 json "[.groups[0].members[] | select(.lag != null)] | length == $all" || fail "status: $(ctl status)"
wait_for 60 health || fail "health: $(ctl health)"

say "the leader dies"
node_kill "$(leader)"
cp -r "$top/cluster/raft" mnt/after || fail "copy"
diff -r "$top/cluster/kv" mnt/before && diff -r "$top/cluster/raft" mnt/after || fail "the files differ"
unmount mnt || fail "unmount"
