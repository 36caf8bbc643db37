#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# node add, replace and address refuse a member's address, however it is spelled.
. "$(dirname "$0")/lib.sh"
groups=0
cluster_start 3
members=$(ctl node list)
third=localhost:$(echo "$members" | awk '$1 == "n3" { sub(/.*:/, "", $2); print $2 }')

say "another spelling is refused, and nothing changes"
expect_fail ctl node add "n4=$third" --learner -- "is the address of n3"
expect_fail ctl node replace n2 "n4=$third" -- "is the address of n3"
expect_fail ctl node replace n3 "n4=$third" -- "is the address of n3"
expect_fail ctl node address n2 "$third" -- "is the address of n3"
same "$(ctl node list)" "$members" "the members"

say "a node may respell its own address, and a successor that of a stopped node"
ctl node address n3 "$third" >said 2>&1 || fail "node address: $(cat said)"
node_kill 3
node_come 4 replace n3 "n4=127.0.0.1:${third#*:}"
