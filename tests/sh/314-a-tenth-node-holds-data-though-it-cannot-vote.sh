#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# Group 0 has nine voters at most. The tenth node is a learner there and gets its share of the others
# all the same; a voter that died is replaced; and status names the nodes that a silent group misses.
. "$(dirname "$0")/lib.sh"
groups=4
cluster_start 9
json() { ctl status --json | jq -cer "$1"; }
all_lead() { json '.config > 0 and .shards_moving == 0 and ([.groups[] | select(.gid > 0 and .leader > 0)] | length == 4)'; }
wait_for 60 all_lead || fail "no groups: $(ctl status)"

say "the tenth node"
node_come 10 add "n10=127.0.0.1:$(free_port)"
grep -q "n10 has caught up. Group 0 already has the maximum of 9 voters, .* stays a learner" come10.log || fail "what node add says: $(cat come10.log)"
grep -q "^10 nodes share 4 groups" come10.log || fail "no hint: $(cat come10.log)"
same "$(json '.groups[0].learner_ids')" "[10]" "learners"
ctl --timeout 60 rebalance >said 2>&1 || fail "rebalance: $(cat said)"
same "$(json '[.groups[] | select(.gid > 0) | .home[]] | unique | length')" 10 "nodes with replicas"

say "a learner is replaced by a learner"
node_come 12 replace n10 "n12=127.0.0.1:$(free_port)"
same "$(json '.groups[0].learner_ids')" "[12]" "learners"

say "one of nine voters dies and is replaced"
node_kill 9
node_come 11 replace n9 "n11=127.0.0.1:$(free_port)"
same "$(json '.groups[0].voter_ids | sort')" "[1,2,3,4,5,6,7,8,11]" "voters"

say "a group of which all nodes are down is told with their names"
home=$(json '.groups[1].home | sort | .[]')
for i in $home; do node_kill "$i"; done
wait_for 30 leader_or_fail || fail "no leader of group 0: $(ctl status)"
ctl status >said && fail "status finds that all is well"
# shellcheck disable=SC2086
grep -q "^1  *-  *$(echo $home | sed 's/[0-9][0-9]*/n&/g') .*NO REPLICA ANSWERS" said || fail "status: $(cat said)"
