#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/raftfsd
# The option that health names ends the wait, and the log says what that may cost.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/images.sh"

groups=2
cluster_start 3
await_level cluster
for list in '' 3 n0 'n3,' n2,,n3 'n2 n3'; do
    expect_fail raftfsd -c "$T/cluster/n1.conf" --vote-without="$list" -- "expected names of nodes"
done
ctl --timeout 60 put 9:old kept || fail "put"
leave_n2_behind
node_kill 1
node_kill 3
put_back image cluster/n1
node_start 2

start_n1_without() {
    raftfsd -c "$T/cluster/n1.conf" --vote-without="$1" >>n1.log 2>&1 &
    # shellcheck disable=SC2034 # for node_kill
    pid_1=$!
    kill_at_end $!
}

say "naming another node does not end the wait"
start_n1_without n2
wait_for 30 health_says "n1 has gone back in time.* waits for n3," || fail "health: $(cat said)"
! ctl --timeout 3 put 9:new early 2>/dev/null || fail "the cluster serves"
node_kill 1

say "naming the lost one does"
start_n1_without n2,n3
same "$(ctl --timeout 60 get 9:old)" kept "the old write"
ctl --timeout 60 put 9:new written || fail "put"
grep -q "although n3 did not answer; synced writes may be lost" n1.log || fail "n1 logs no warning"
