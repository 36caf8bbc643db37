#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup cluster/survey
# init and node add put nodes that share a host into one zone; where they cannot, they or health say so.
. "$(dirname "$0")/lib.sh"
port=$(free_port 3)
second=n4=127.0.0.1:$((port + 1))
init() { raftfsctl init "$@" --shards 6 --node "n1=127.0.0.1:$port" --node "n2=127.0.0.2:$port" >said || fail "init $*"; }
said() { grep -q "$1" said || fail "expected \"$1\", got: $(cat said)"; }
status_says() { ctl status | grep -q "$1"; }
health_says() { ctl health | grep -q "$1"; }

say "init"
init shared --node "n3=127.0.0.3:$port" --node "$second"
same "$(cat shared/n?.conf | grep -cx 'zone 127.0.0.1')" 2 "nodes in the zone of the first host"
said "127.0.0.1: n1, n4"
init divided --node "n3=127.0.0.3:$port" --node "$second" --zone a=n1 --zone b=n4
said "share a host but not a zone"
init two --node "$second"
said "only two machines"
init cluster --node "n3=127.0.0.3:$port"
! grep -q "^zone" cluster/n?.conf || fail "nodes that share no host have a zone"

say "node add"
nodes_start 3
await_shards
expect_fail ctl node add "$second" --zone rack -- 'add the line "zone rack" to n1.conf'
node_come 4 add "$second"
grep -q "It is in zone 127.0.0.1" come4.log || fail "$(cat come4.log)"
wait_for 20 status_says "^zones 127.0.0.1: n1, n4" || fail "$(ctl status)"
ctl rebalance >said 2>&1 || fail "rebalance: $(cat said)"
ctl status --json | jq -e '[.groups[1:][].home] | any(contains([4])) and all(contains([1, 4]) | not)' >/dev/null ||
    fail "$(ctl status)"

say "without the zone, as an older release left it"
node_kill 4
sed -i '/^zone /d' cluster/n4.conf
node_start 4
wait_for 30 health_says 'add the line "zone 127.0.0.1" to n1.conf, n4.conf' || fail "$(ctl health)"
wait_for 60 health || fail "$(ctl health)"
ctl --timeout 60 group create --members n1,n2,n4 >said 2>&1 || fail "group create: $(cat said)"
said "2 of its 3 copies on one machine (n1, n4)"

say "another machine behind the same address"
ctl node add "n5=127.0.0.2:$((port + 1))" --zone rack --learner --force >said 2>&1 || fail "node add: $(cat said)"
said "It is in zone rack"

say "another name for a host"
ctl node add "n6=localhost:$((port + 2))" --learner >said 2>&1 || fail "node add: $(cat said)"
said "n6 and n1 seem to be on one machine"
