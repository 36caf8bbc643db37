#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# All data is in group 0. Of five nodes three are killed, one after the other: the last two still serve.
. "$(dirname "$0")/lib.sh"
health_says() { ctl --timeout 3 health | grep -q "$1"; }

raftfsctl init cluster --nodes 5 --port "$(free_port 5)" --groups 0 >init.log || fail "init"
sed -i 's/^heal-after .*/heal-after 1s/' cluster/n?.conf
nodes_start 5
wait_for 30 health || fail "not well: $(ctl health)"
for i in 1 2; do
    ctl put "9:k$i" "value-$i" || fail "put"
    node_kill $i
    wait_for 60 health_says "n$i: healing is done" || fail "n$i is not healed: $(ctl health)"
done
node_kill 3
wait_for 60 health_says "n3 cannot be healed in group 0: no other node" || fail "health: $(ctl health)"
for i in 1 2; do same "$(ctl get "9:k$i")" "value-$i" "key $i"; done

say "a node that returns has a vote again"
node_start 1
wait_for 60 health_says "n3: healing is done" || fail "n3 is not healed: $(ctl health)"
node_kill 4
ctl put 9:k3 value-3 || fail "n1 and n5 do not serve"
