#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# The moves out of group 0 are not the planner's. `rebalance` waits for them all the same.
. "$(dirname "$0")/lib.sh"
raftfsctl init cluster --nodes 3 --groups 0 --port "$(free_port 3)" >init.log || fail "init"
nodes_start 3
await_level cluster
ctl --timeout 60 balance auto >balance.log || fail "balance auto"
ctl --timeout 60 rebalance >said 2>&1 || fail "rebalance: $(cat said)"
shards_have_arrived || fail "rebalance has not waited: $(ctl status)"
