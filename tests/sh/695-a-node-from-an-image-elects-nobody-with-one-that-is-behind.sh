#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/raft cluster/survey
# Only n3 still has a synced file. The other two wait for it, and health says so.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/images.sh"
need_fuse

groups=2
cluster_start 3
await_level cluster
leave_n2_behind
cluster_mount mnt || fail "mount"
echo synced >mnt/ledger && sync mnt/ledger || fail "write"
unmount mnt

say "the power fails, and n1 is restored"
node_kill 1
node_kill 3
put_back image cluster/n1
node_start 1
node_start 2
wait_for 30 health_says "n1 has gone back in time.* waits for n3,.*--vote-without=n3" || fail "health: $(cat said)"
same "$(head -n 1 said)" "not serving" "the verdict"
# A node that stands still for three seconds is missing from a report.
has_finding() { ctl --timeout 3 health --json | jq '.findings[] | select(.kind == "went-back").node' >said && [ -s said ]; }
wait_for 30 has_finding || fail "no finding in JSON"
same "$(cat said)" 1 "the finding's node"
both_answer() { ctl --timeout 3 status >said; grep -q "2 of 3 nodes answer" said; }
wait_for 30 both_answer && grep -q "NO LEADER: 2 of 3 nodes answer, but a node that has gone back in time" said &&
    grep -q "n1 has gone back in time in group" said && ! grep -q damaged said || fail "status: $(cat said)"

say "n1 remembers that, though n2 now knows its new life"
wait_for 30 knows_more_than cluster/n2 cluster/n1 image || fail "n2 has not heard of n1"
node_kill 1
node_start 1
wait_for 30 health_says "n1 has gone back in time.* waits for n3," || fail "health: $(cat said)"

say "n3 returns"
node_start 3
await_level cluster
cluster_mount mnt || fail "mount"
same "$(cat mnt/ledger)" synced "the file"

say "n1 counts again"
node_kill 3
echo more >>mnt/ledger && sync mnt/ledger || fail "write"
same "$(cat n?.log | grep -c went-back:)" 1 "alarms"
