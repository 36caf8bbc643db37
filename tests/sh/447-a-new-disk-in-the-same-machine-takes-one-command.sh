#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# node replace with the old node's address: the new node gets its zone, heal-after, vote and replicas.
. "$(dirname "$0")/lib.sh"
status() { ctl --timeout 3 status --json | jq -e "$1"; }

first=$(free_port 3)
address=127.0.0.1:$((first + 1))
raftfsctl init cluster --nodes 3 --port "$first" --zone a=n1 --zone b=n2 --zone c=n3 >init.log || fail "init"
sed -i 's/^heal-after .*/heal-after 2h/' cluster/n?.conf
nodes_start 3
await_shards
shards=$(seq 0 25 255)
for shard in $shards; do ctl put "$shard:key" "value-$shard" || fail "put"; done

expect_fail ctl node replace n2 "n4=$address" -- "it is running at $address: stop it first"
node_kill 2
rm -r cluster/n2
expect_fail ctl node replace n2 "n3=$address" -- "n3 is a member already"

say "it is interrupted before the new node runs, and given again"
raftfsctl -c cluster/admin.conf node replace n2 "n4=$address" >first.log 2>&1 &
replace=$!
wait_for 60 grep -q "Waiting until" first.log || fail "n4 is not added"
kill $replace
node_come 4 replace n2 "n4=$address"

grep -qx "zone b" cluster/n4.conf || fail "n4 is not in the zone of n2"
grep -qx "heal-after 2h" cluster/n4.conf || fail "n4 does not have the cluster's heal-after"
wait_for 20 status '[.groups[] | .voters == 3 and .voters_up == 3] | all' ||
    fail "not three replicas of each group: $(ctl status)"
wait_for 20 health || fail "not well: $(ctl health)"
node_kill 1
for shard in $shards; do same "$(ctl get "$shard:key")" "value-$shard" "shard $shard"; done
