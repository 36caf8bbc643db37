#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install
# Completion asks the cluster for its nodes, and gives up on one that does not answer.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/completion.sh"
cluster_start 1
offers_n1() { [ "$(offers raftfsctl "$@")" = n1 ]; }

# On a busy machine an answer may come too late.
for words in 'node drain' 'node resume' 'node promote' 'node replace' 'node address' 'node remove n2' 'leader -g 0 move'; do
    wait_for 10 offers_n1 -c cluster/admin.conf $words '' || fail "after $words"
done
export HOME="$T"
wait_for 10 offers_n1 node drain --conf = \~/cluster/admin.conf n || fail "with --conf=~/..."
same "$(offers raftfsctl -c cluster/admin.conf node add '')" "" "in place of a new node"

node_kill 1 STOP
same "$(offers raftfsctl -c cluster/admin.conf --timeout 3600 node drain '' 2>&1)" "" "while the cluster hangs"
