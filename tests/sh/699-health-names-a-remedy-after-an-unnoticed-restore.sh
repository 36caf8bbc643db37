#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/survey
# n2 was down before n1's image was taken, so the two serve old data until n3 returns. Random terms decide which side
# then stops. Either way, what health advises leads to a cluster that serves.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/images.sh"

groups=0
cluster_start 3
await_level cluster
for i in 1 2 3; do wait_for 30 [ -e "cluster/n$i/lives" ] || fail "n$i stores no life"; done
node_kill 2
node_end 1
take_image cluster/n1 image
node_start 1
wait_for 30 knows_more_than cluster/n3 cluster/n1 image || fail "n3 has not heard of n1"
ctl --timeout 60 put 9:ledger synced || fail "put"
cp cluster/n3/lives lives.before
has_stored_more() { ctl put 9:busy yes && ! cmp -s cluster/n3/lives lives.before; }
wait_for 60 has_stored_more || fail "n3 stores nothing more"

say "the power fails, and n1 is restored"
for i in 1 3; do node_kill "$i"; done
put_back image cluster/n1
for i in 1 2; do node_start "$i"; done
ctl --timeout 60 put 9:other history || fail "put"

say "n3 returns"
node_start 3
one_side_stops() { [ -e cluster/n3/diverged ] || { [ -e cluster/n1/diverged ] && [ -e cluster/n2/diverged ]; }; }
wait_for 30 one_side_stops || fail "neither side stops: $(ctl --timeout 3 health)"
if [ -e cluster/n3/diverged ]; then
    say "n3 has stopped"
    wait_for 30 health_says '^degraded\|--vote-without=n3' || fail "health: $(cat said)"
    node_kill 1
    raftfsd -c "$T/cluster/n1.conf" --vote-without=n3 >>n1.log 2>&1 &
    kill_at_end $!
    same "$(ctl --timeout 60 get 9:other)" history "the majority's write"
else
    say "n1 and n2 have stopped"
    wait_for 30 health_says 'start n1, n2 (if that fails, see raftfs-troubleshooting' || fail "health: $(cat said)"
    node_kill 3
    raftfsctl rescue --give-up n1,n2 "$T/cluster/n3" "$T/rescued" >said || fail "rescue"
    raftfsd -c "$T/rescued/n3.conf" >rescued.log 2>&1 &
    kill_at_end $!
    same "$(raftfsctl -c "$T/rescued/admin.conf" --timeout 60 get 9:ledger)" synced "n3's write"
fi
