#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# A new node dies while the planner moves a replica to it, and is replaced. The node that was to give it up keeps it.
. "$(dirname "$0")/lib.sh"
need_fuse
raftfsctl init cluster --nodes 3 --shards 12 --port "$(free_port 3)" >init.log || fail "init"
for i in 1 2 3; do printf 'snapshot-rate 1\nlog-share 0\n' >>"cluster/n$i.conf"; done
nodes_start 3
await_shards
cluster_mount kv || fail "mount"
# Many directories, so that no group is small enough to arrive at once. Write-back spreads only those in the root.
head -c 2M /dev/urandom >sample
for i in $(seq 96); do mkdir "kv/$i" && dd if=sample of="kv/$i/file" bs=1M conv=fsync status=none || fail "write"; done
unmount kv || fail "unmount"

address=127.0.0.1:$(free_port)
ctl node add "n4=$address" --learner >add.log || fail "node add"
node_start 4
is_moving() { ctl rebalance --no-wait && ctl status --json | jq -e '.replica_moves | any(.to == 4)'; }
wait_for 60 is_moving || fail "$(ctl status)"
node_kill 4
raftfsctl -c "$T/cluster/admin.conf" node replace n4 "n5=$address" >replace.log 2>&1 &
wait_for 120 grep -q "Waiting until" replace.log && kill $! || fail "n5 is not added"
same "$(ctl status --json | jq -c '[.groups[1:4][].home] | unique')" "[[1,2,3]]" "the homes of the groups"
