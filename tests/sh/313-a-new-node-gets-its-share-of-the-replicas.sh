#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/node
# A node comes, rebalance moves as few replicas to it as make the nodes equal, and what a node does not
# hold any more is gone from its disk. Keys stay as they are.
. "$(dirname "$0")/lib.sh"
groups=4
cluster_start 3
await_shards
all_lead() { ctl status --json | jq -e '[.groups[] | select(.gid > 0 and .leader > 0 and .shards > 0)] | length == 4' >/dev/null; }
wait_for 30 all_lead || fail "no groups: $(ctl status)"
for i in $(seq 0 20 240); do ctl put "$i:key" "value $i" || fail "put"; done
replicas() { find "cluster/n$1/groups" -maxdepth 1 -regex '.*/[1-9][0-9]*' | wc -l; }
all_exist() { [ "$(replicas 1) $(replicas 2) $(replicas 3)" = "4 4 4" ]; } # a group serves with two of them
wait_for 30 all_exist || fail "replicas before: $(ls cluster/n?/groups)"

node_come 4 add "n4=127.0.0.1:$(free_port)"
grep -q "rebalance to give it its share" come4.log || fail "what node add says: $(cat come4.log)"
say "rebalance says what it does, and does it"
ctl rebalance --dry-run >said || fail "rebalance --dry-run: $(cat said)"
same "$(grep -c 'a replica moves from n[123] to n4' said)" 3 "moves to n4"
same "$(grep -c 'a replica moves' said)" 3 "moves"
grep -q "^3 replicas, about .*B: some [0-9]* s" said || fail "it does not say how much that is: $(cat said)"
ctl --timeout 60 rebalance >said 2>&1 || fail "rebalance: $(cat said)"
grep -q "moved 3 replicas" said || fail "it does not say that it is done: $(cat said)"
even() { [ "$(replicas 1) $(replicas 2) $(replicas 3) $(replicas 4)" = "3 3 3 3" ]; }
wait_for 60 even || fail "replicas left behind: $(ls cluster/n?/groups)"
ctl --timeout 60 rebalance >said 2>&1 || fail "rebalance again: $(cat said)"
grep -q "a replica moves" said && fail "it moves more: $(cat said)"
checked() { ctl check >said; }
wait_for 30 checked || fail "the replicas are not compared where they live now: $(cat said)"

say "a learner of group 0 gets its share of the others, leads them, and can be removed"
ctl node add --learner "n5=127.0.0.1:$(free_port)" >said || fail "node add: $(cat said)"
node_start 5
is_seen() { ctl rebalance --dry-run | grep 'a replica moves from n[1-4] to n5'; }
wait_for 30 is_seen || fail "rebalance does not see it: $(ctl rebalance --dry-run; ctl status)"
ctl --timeout 60 rebalance >said 2>&1 || fail "rebalance: $(cat said)"
same "$(replicas 5)" 2 "replicas on the learner"
grep -q "^5 nodes share 4 groups.*group create --count 1, then raftfsctl group join 5" said || fail "no hint: $(cat said)"
gid=$(ctl status --json | jq 'first(.groups[] | select(.gid > 0 and any(.members[]; .node == 5)) | .gid)')
leads() { ctl leader move --group "$gid" n5 >said; }
wait_for 20 leads || fail "leader move: $(cat said)"
for i in $(seq 0 20 240); do ctl put "$i:key" "value $i" || fail "put while a learner leads"; done
ctl node remove n5 >said 2>&1 || fail "node remove n5: $(cat said)"
has_left() { ctl status --json | jq -e '[.groups[].members | length] | unique == [3, 4]'; }
wait_for 20 has_left || fail "members of groups: $(ctl status)"

say "a node can be removed though the one dies that takes its replicas"
node_come 6 add "n6=127.0.0.1:$(free_port)"
node_kill 6
# With one of four voters dead, a removal is refused while another one is late with its heartbeats.
is_decided() { ctl --timeout 20 node remove "$1" >said 2>&1; outcome=$?; ! grep -q "the cluster would stop" said; }
for node in n4 n6; do wait_for 20 is_decided $node && [ "$outcome" = 0 ] || fail "node remove $node: $(cat said)"; done

say "the keys are there, also with a node less"
node_kill 1
for i in $(seq 0 20 240); do
    same "$(ctl --timeout 20 get "$i:key")" "value $i" "key of shard $i"
done
