#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: quick. Folders: cluster/node cluster/client
# A client keeps what it read, another one writes it all the time. Leaders hand over, are killed and
# stand still: what was kept is never older than what was acknowledged, and after each of these it is
# kept again.
. "$(dirname "$0")/lib.sh"
cluster_start 3

"$bin/tests/chaos/keeper" cluster/client.conf kept >said 2>&1 &
keeper=$!
kill_at_end "$keeper"
kept_more() { [ "$(cat kept)" -gt "$1" ]; }
goes_on() {
    wait_for 30 kept_more $(($(cat kept) + 500)) || fail "nothing is kept any more: $(cat said)"
}
wait_for 20 [ -s kept ] || fail "nothing is kept: $(cat said)"
goes_on

for round in 1 2; do
    old=$(leader)
    say "round $round: n$old hands over"
    moved() { ctl leader move "n$((old % 3 + 1))" >moved; }
    wait_for 20 moved || fail "leader move"
    goes_on
    old=$(leader)
    say "round $round: n$old is killed"
    node_kill "$old"
    goes_on
    node_start_and_meet "$old"
    old=$(leader)
    say "round $round: n$old stands still"
    node_kill "$old" STOP
    goes_on
    node_kill "$old" CONT
    goes_on
done

kill "$keeper"
wait "$keeper" || fail "$(cat said)"
cat said
