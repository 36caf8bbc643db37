#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/node
# Of five nodes one is killed: all data gets three replicas again, so that a second node may fail.
# Then the first one returns.
. "$(dirname "$0")/lib.sh"
status() { ctl --timeout 3 status --json | jq -e "$1"; }
health_says() { ctl --timeout 3 health | grep -q "$1"; }
has_no_replica() { [ "$(ls "cluster/n$1/groups")" = 0 ]; }

raftfsctl init cluster --nodes 5 --port "$(free_port 5)" >init.log || fail "init"
grep -qx "heal-after 30m" cluster/n1.conf || fail "a new cluster does not heal"
sed -i 's/^heal-after .*/heal-after 4s/' cluster/n?.conf
nodes_start 5
await_shards
shards=$(seq 0 13 255)
for shard in $shards; do ctl put "$shard:key" "value-$shard" || fail "put"; done

say "n2 is killed, under a writer"
put_until_stop &
writer=$!
node_kill 2
wait_for 90 health_says "n2: healing is done" || fail "not healed: $(ctl health)"
touch stop
wait $writer || fail "a write failed"
wait_for 60 status '[.groups[] | select(.gid > 0) | .voters_up == 3 and .voters == 3] | all' ||
    fail "not three replicas of each group: $(ctl status)"
wait_for 60 status '.groups[0] | .voter_ids == [1, 3, 4, 5] and .learner_ids == [2]' ||
    fail "n2 is not a learner of group 0: $(ctl status)"

say "a second node may fail now"
wait_for 60 ctl node drain n3 || fail "drain" # or it would be healed as well
node_kill 3
for shard in $shards; do same "$(ctl get "$shard:key")" "value-$shard" "shard $shard"; done
for n in $(head -n 5 acknowledged) $(tail -n 20 acknowledged); do
    same "$(ctl get "9:k$n")" "value-$n" "acknowledged write $n"
done
node_start 3
wait_for 60 ctl node resume n3 || fail "resume"

say "n2 returns"
wait_for 60 ctl balance manual || fail "balance manual" # or n2 would soon get new replicas
node_start 2
wait_for 60 status '.groups[0].voter_ids == [1, 2, 3, 4, 5]' || fail "n2 does not vote again"
wait_for 60 has_no_replica 2 || fail "n2 keeps its old replicas"
wait_for 90 health || fail "not well: $(ctl health)"
ctl check >check.log || fail "the replicas differ"
