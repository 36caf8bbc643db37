#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# The only node with room keeps leading while it is drained. That must not hold up its maintenance.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/disks.sh"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
for i in 2 3; do node_disk $i 600; done
nodes_start 3
await_level cluster
is_nearly_full() { # NODE; it gives up space meanwhile
    spare=$(($(mib_available "disk$1") - 40))
    [ $spare -le 0 ] || fallocate -l ${spare}M "$(mktemp -p "disk$1")"
    grep disk-nearly-full "n$1.log"
}
n1_leads() { [ "$(leader)" = 1 ]; }
for i in 2 3; do wait_for 60 is_nearly_full $i || fail "fill the disk of n$i"; done
wait_for 60 n1_leads || fail "a node with a full disk leads"

ctl --timeout 20 node drain n1 >said 2>&1 || fail "$(cat said)"
grep -q 'can be stopped' said && ! grep -q 'leads nothing' said || fail "$(cat said)"
node_end 1
grep -q 'hand-over .*this node stops' n1.log || fail "n1 has not handed over"
