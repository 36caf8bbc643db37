#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# Zones are respected by a new cluster, group create, rebalance and healing; health and status show them.
. "$(dirname "$0")/lib.sh"
status() { ctl --timeout 3 status --json | jq -e "$1"; }
health_says() { ctl --timeout 3 health | grep -q "$1"; }
# Each group but group 0 has its three replicas in three zones.
is_spread() {
    status '(.nodes | map({key: (.node | tostring), value: .zone}) | from_entries) as $zone |
        [.groups[] | select(.gid > 0) | [.members[].node | $zone[tostring]] | length == 3 and (unique | length) == 3] |
        length > 0 and all'
}

expect_fail raftfsctl init wrong --nodes 3 --zone a=n1,n4 -- "n4 is not a node of this cluster"
expect_fail raftfsctl init wrong --nodes 3 --zone a=n1 --zone b=n1 -- "n1 has a zone already"
expect_fail raftfsctl init wrong --nodes 3 --zone "a b=n1" -- "a name has"
raftfsctl init cluster --nodes 5 --port "$(free_port 5)" --zone a=n1,n2 --zone b=n3,n4 --zone c=n5 \
    >init.log || fail "init"
sed 's/^zone .*/zone two words/' cluster/n1.conf >wrong.conf
expect_fail raftfsd -c wrong.conf -- "zone: expected a name"
sed 's/^heal-after .*/heal-after 30/' cluster/n1.conf >wrong.conf
expect_fail raftfsd -c wrong.conf -- "heal-after: expected never, or a number with a unit"
sed -i 's/^heal-after .*/heal-after 3s/' cluster/n?.conf
nodes_start 5
await_shards
ctl status | grep -qx "zones a: n1, n2; b: n3, n4; c: n5" || fail "status: $(ctl status)"
ctl group create >/dev/null || fail "group create"
wait_for 20 is_spread || fail "not spread: $(ctl status)"

say "a group that shares a zone is named, and rebalance spreads it"
ctl group create --gid 9 --members n1,n2,n3 >/dev/null || fail "group create"
wait_for 20 health_says "group 9: replicas share a zone" || fail "health: $(ctl health)"
ctl group join 9 >/dev/null || fail "group join"
wait_for 20 health_says "group 9 stops if zone a fails" || fail "health: $(ctl health)"
ctl rebalance >rebalance.log || fail "rebalance"
wait_for 20 is_spread || fail "not spread: $(ctl status)"
! health_says "share a zone" || fail "health: $(ctl health)"

say "healing pauses while a whole zone is down"
node_kill 5
wait_for 30 health_says "healing is paused while all of zone c is down (n5)" || fail "health: $(ctl health)"
node_start 5

say "a dead node is healed within its zone"
node_kill 1
wait_for 90 health_says "n1: healing is done" || fail "not healed: $(ctl health)"
is_spread >/dev/null || fail "not spread: $(ctl status)"
