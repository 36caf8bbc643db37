#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# node remove checks the whole request, keeps copies in different zones, copies once, and can be repeated.
. "$(dirname "$0")/lib.sh"
homes() { ctl status --json | jq -c '[.groups[1:][].home | sort]'; }
run() { ctl --timeout 60 "$@" >said 2>&1 || fail "$*: $(cat said)"; }

raftfsctl init cluster --nodes 7 --port "$(free_port 7)" --shards 4 --groups 0 \
    --zone a=n1,n2 --zone b=n3 --zone c=n4 --zone d=n5,n6 --zone e=n7 >init.log || fail "init"
nodes_start 7
has_zones() { ctl status --json | jq -e 'all(.nodes[]; .zone != null)'; }
wait_for 60 has_zones || fail "$(ctl status)"
run group create --members n1,n3,n5
run group create --members n1,n6,n7
run group join 1 2
for shard in 0 1 2 3; do run put "$shard:key" value; done

say "a request that cannot be finished changes nothing"
expect_fail ctl node remove n5 n5 -- "n5 is given twice"
expect_fail ctl node remove n5 n9 -- "n9 is not a member"
expect_fail ctl node remove n1 n2 n3 n4 n5 n6 n7 -- "no voter would remain"
run node drain n4
expect_fail ctl node remove n5 n6 n7 -- "would stop if zone a failed"
node_kill 2
expect_fail ctl node remove n3 n4 n5 n6 n7 -- "n2 would not answer"
node_start 2
same "$(homes)" "[[1,3,5],[1,6,7]]" "the homes"
run node resume n4
run health --wait=60

say "it is interrupted, and given again"
raftfsctl -c cluster/admin.conf node remove n5 n6 >first.log 2>&1 &
first=$!
wait_for 60 grep -q "a replica on" first.log || fail "$(cat first.log)"
kill $first 2>/dev/null
run node remove n5 n6
run node remove n6 n5
same "$(ctl status --json | jq -c '.groups[0] | .voter_ids + .learner_ids | sort')" "[1,2,3,4,7]" "the members"
! grep -q "gid=1 op=add node=6\|gid=2 op=add node=5" n?.log || fail "a leaving node got a replica"

say "--force lets copies share a zone, and says so"
run group create --members n1,n3,n7
run node drain n4
expect_fail ctl node remove n7 -- "give --force"
run node remove n7 --force
grep -q "group 3 gets 2 of its 3 copies in zone a" said || fail "$(cat said)"
for shard in 0 1 2 3; do same "$(ctl get "$shard:key")" value "shard $shard"; done
