#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/raftfsd cluster/survey
# The option that health names ends the wait, and the log says what that may cost. If the lost node returns,
# its history does not win.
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
say "the history that will be lost gets far ahead in terms"
for round in 1 2 3; do
    for i in 1 3; do node_kill "$i"; done
    for i in 1 3; do node_start "$i"; done
    ctl --timeout 60 put 9:lost "$round" || fail "put"
done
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

say "health says what starting the lost node does"
wait_for 30 health_says "^n3 does not answer.*given up with --vote-without.*stops as diverged" || fail "health: $(cat said)"

say "it returns after all, and harms nobody"
node_start 3
has_stopped_or_follows() { [ -e cluster/n3/diverged ] || health >said; }
wait_for 60 has_stopped_or_follows || fail "health: $(cat said)"
[ ! -e cluster/n1/diverged ] && [ ! -e cluster/n2/diverged ] || fail "the majority has stopped"
same "$(ctl --timeout 60 get 9:new)" written "the new write"
[ -e cluster/n3/diverged ] || ctl check >said || fail "check: $(cat said)"
