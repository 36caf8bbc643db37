#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey
# A new cluster is not well before its first groups have leaders and have joined.
. "$(dirname "$0")/lib.sh"
# The leader is n1 or n2. It waits some seconds for a zone of n3 before it creates the groups.
raftfsctl init cluster --nodes 3 --port "$(free_port 3)" --zone a=n1 --zone b=n2 >init.log || fail "init"
node_start 1
node_start 2
leader >/dev/null
node_start 3
ctl health --wait=90 >health 2>waiting || fail "$(cat health)"
ctl status --json | jq -e '.config > 0 and (.groups | length == 4 and all(.leader > 0))' >/dev/null ||
    fail "health --wait has returned too early: $(ctl status)"
[ "$(head -n 1 health)" = well ] || health >health || fail "health: $(cat health)"
