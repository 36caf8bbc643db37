#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A group joins and dies for good before it has any shard: what was on its way to it is taken back, and the
# configuration can be changed again. When it comes back after all, it owns nothing. Where it has shards and
# dies, no change begins that would wait for it for ever. Without any it does not keep its node.
. "$(dirname "$0")/lib.sh"
groups=0 # they are made here
cluster_start 4
ctl --timeout 60 group create --members n1,n2,n3 --count 2 >said || fail "group create: $(cat said)"
ctl --timeout 60 group create --gid 9 --members n4 >said || fail "group create: $(cat said)"
ctl --timeout 60 group join 1 >said || fail "group join 1: $(cat said)"
config() { ctl config --json | jq -er "$1"; }
for i in $(seq 50); do ctl put "$i:x" "value $i" || fail "put"; done

say "group 9 hangs: check gives it up in time"
node_kill 4 STOP
wait_for 20 leader_or_fail || fail "no leader: $(ctl status)"
timeout 40 raftfsctl -c "$T/cluster/admin.conf" --timeout 2 check >said 2>&1
same "$?" 1 "exit status of check: $(cat said)"

say "it dies, and joins"
node_kill 4
ctl group join 9 --no-wait >said || fail "group join 9: $(cat said)"
same "$(config '.moving | length')" 128 "shards on their way"
expect_fail ctl group join 2 -- "or cancel the moves with raftfsctl group leave"

say "it leaves: its shards stay where they are"
ctl group leave 9 --dry-run >said || fail "group leave --dry-run: $(cat said)"
grep -q "^group 1 does not give group 9 128 shards: " said || fail "it does not say what stays: $(cat said)"
ctl --timeout 20 group leave 9 >said 2>&1 || fail "group leave 9: $(cat said)"
same "$(config '[.config, (.moving | length), .groups] | tostring')" "[3,0,[1]]" "the configuration"

say "and others can join"
ctl --timeout 60 group join 2 >said || fail "group join 2: $(cat said)"
node_start 4
alive() { ctl status --json | jq -e '.groups[] | select(.gid == 9) | .leader == 4 and .shards == 0'; }
wait_for 20 alive >/dev/null || fail "group 9 is not back: $(ctl status)"
values() { for i in $(seq 50); do same "$(ctl get "$i:x")" "value $i" "the value in shard $i"; done; }
values
# A node on a busy machine may take longer to answer than check and status wait.
succeeds() { ctl "$1" >said; }
wait_for 20 succeeds check || fail "check: $(cat said)"

say "it joins again, has its share, and dies: nothing is to be had of it"
ctl --timeout 60 group join 9 >said || fail "group join 9: $(cat said)"
ctl --timeout 60 group create --gid 3 --members n1,n2,n3 >said || fail "group create: $(cat said)"
node_kill 4
ctl shard move "$(config '.owners | index(1)')" 9 --no-wait >said || fail "shard move: $(cat said)"
ctl --timeout 20 group leave 9 >said 2>&1 || fail "group leave 9: $(cat said)"
grep -q "^group 9 has not left, .* it needs a leader to give them away" said || fail "what it says: $(cat said)"
before=$(ctl config --json)
expect_fail ctl group leave 9 -- "group 9 would have to give 85 shards away and has no leader"
expect_fail ctl group join 3 -- "group 9 would have to give"
same "$(ctl config --json)" "$before" "the configuration"

say "it comes back, gives its shards away, and dies: its node can go"
node_start 4
leads_again() { ctl status --json | jq -e '.groups[] | select(.gid == 9) | .leader == 4'; }
wait_for 60 leads_again || fail "group 9 has no leader"
ctl --timeout 60 group leave 9 >said 2>&1 || fail "group leave 9: $(cat said)"
node_kill 4
# With one of four voters dead, a removal is refused while another one is late with its heartbeats.
is_decided() { ctl --timeout 60 node remove n4 >said 2>&1; outcome=$?; ! grep -q "the cluster would stop" said; }
wait_for 20 is_decided && [ "$outcome" = 0 ] || fail "node remove n4: $(cat said)"
ctl --timeout 20 rebalance >said 2>&1 || fail "rebalance: $(cat said)"
ctl --timeout 60 group join 3 >said || fail "group join 3: $(cat said)"
values
expect_fail ctl group join 9 -- "group 9 is gone"
wait_for 20 succeeds status || fail "status misses what is gone for good: $(cat said)"
wait_for 20 succeeds check || fail "check: $(cat said)"
