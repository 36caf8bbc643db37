#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/survey
# raftfsctl health: its exit status and its words while nodes of a cluster end one by one.
. "$(dirname "$0")/lib.sh"
cluster_start 3

health_is() { # STATUS: prints what it said to ./health
    health >health
    [ $? -eq "$1" ]
}

say "all is well"
wait_for 20 health_is 0 || { cat health; fail "not well"; }
same "$(cat health)" well "what it says"

say "one node down: still served, and what to do"
first=$(leader)
node_kill "$first"
wait_for 20 health_is 1 || { cat health; fail "not degraded"; }
same "$(head -n 1 health)" degraded "the first line"
grep -q "^n$first does not answer (.*); start raftfsd there" health || { cat health; fail "no advice"; }
ctl health --json | jq -e ".findings | any(.kind == \"node-down\" and .node == $first)" >/dev/null ||
    fail "programs are not told"

say "two nodes down: nothing is served"
second=$((first % 3 + 1))
node_kill "$second"
says_so() { health_is 2 && grep -q "^groups 0-3 do not serve: too few of their nodes are up; start n" health; }
wait_for 20 says_so || { cat health; fail "no advice"; }

say "both are back"
node_start "$first"
node_start "$second"
wait_for 30 health_is 0 || { cat health; fail "not well again"; }
