#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# Two write-back mounts work on trees of their own while leaders die, all nodes die at once and shards move. No operation
# fails or is lost, and health reports no loss.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=2
cluster_start 3
writeback_mount a && writeback_mount b || fail "mount"
history run a/of-a 1000000 &
writers=$!
history run b/of-b 1000000 &
writers="$writers $!"
operations() { wc -l <"of-$1.journal"; }
have_done() { [ "$(operations a)" -ge "$1" ] && [ "$(operations b)" -ge "$2" ]; }
progress() {
    wait_for 60 have_done $(($(operations a) + 100)) $(($(operations b) + 100)) || fail "no progress after $1"
}
leader_of() { ctl status --json | jq -e ".groups[] | select(.gid == $1) | .leader | select(. > 0)" >victim; }
wait_for 60 have_done 100 100 || fail "no operations"

for round in $(seq "$(by_tier 1 6)"); do
    group=$((round % 2 + 1))
    wait_for 20 leader_of $group || fail "group $group has no leader"
    victim=$(cat victim)
    say "n$victim leads group $group and is killed"
    node_kill "$victim"
    progress "the death of n$victim"
    node_start_and_meet "$victim"
    for command in leave join; do
        say "group $command $group"
        ctl --timeout 60 group $command $group >said 2>&1 || fail "$(cat said)"
        progress "group $command"
    done
    [ "$round" -gt 1 ] || continue
    say "all nodes are killed"
    for i in 1 2 3; do node_kill $i; done
    nodes_start 3
    progress "the restart"
done
: >stop
for pid in $writers; do wait "$pid" || fail "a program"; done
has_logged a
has_logged b
sync a b || fail "sync"
history check b/of-a "$(operations a)" && history check a/of-b "$(operations b)" || fail "the trees"
! ctl health | grep lost || fail "health reports a loss"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
replicas_agree() { ctl check >said; }
wait_for 30 replicas_agree || fail "check: $(cat said)"
