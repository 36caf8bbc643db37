#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# `raftfsctl upgrade` only reports, so it does not wait for a majority.
. "$(dirname "$0")/lib.sh"
cluster_start 3
await_level cluster
first=$(leader)
# Nodes are asked in the order of the configuration, and a stopped one would use up the second.
awk -v leader="n$first" '$1 != "peer" || $2 == leader' cluster/admin.conf >cluster/leader.conf
for i in 1 2 3; do [ $i = "$first" ] || node_kill $i STOP; done
timeout 50 raftfsctl -c cluster/leader.conf --timeout 1 upgrade >said 2>&1
case $? in
0) grep -q "level" said || fail "it names no level: $(cat said)" ;;
1) # On a busy machine the leader may have stepped down before it is asked, or need more than the second.
    grep -qE "n$first (knows no leader|says that n. leads|at [^;]*no answer in time)|no node answers" said ||
        fail "it fails for another reason: $(cat said)"
    ;;
*) fail "upgrade hangs or crashes: $(cat said)" ;;
esac
