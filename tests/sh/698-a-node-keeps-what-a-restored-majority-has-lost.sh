#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/raft cluster/survey
# Two nodes are restored from images of one moment, and serve before the third returns. Both histories begin with an
# election from the same term, and n3's store has flushed nothing of its own history.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/images.sh"

groups=0
cluster_start 3
await_level cluster
for i in 1 2 3; do wait_for 30 [ -e "cluster/n$i/lives" ] || fail "n$i stores no life"; done
for i in 1 2 3; do node_kill "$i" STOP; done
for i in 1 2 3; do node_kill "$i"; done
for i in 1 2; do take_image "cluster/n$i" "image$i"; done
nodes_start 3
for i in 1 2; do
    wait_for 30 knows_more_than cluster/n3 "cluster/n$i" "image$i" || fail "n3 has not heard of n$i"
done
ctl --timeout 60 put 9:ledger synced || fail "put"
await_level cluster
cp cluster/n3/lives lives.before
has_stored_more() { ctl put 9:busy yes && ! cmp -s cluster/n3/lives lives.before; }
wait_for 60 has_stored_more || fail "n3 stores nothing more"

say "the power fails, and n1 and n2 are restored"
for i in 1 2 3; do node_kill "$i"; done
for i in 1 2; do put_back "image$i" "cluster/n$i"; done
node_start 1
node_start 2
ctl --timeout 60 put 9:other history || fail "put"

say "n3 returns, and the side that loses the election stops"
node_start 3
some_stop() { ls cluster/n?/diverged >/dev/null 2>&1; }
wait_for 30 some_stop || fail "all go on: $(ctl --timeout 3 health)"
if [ -e cluster/n3/diverged ]; then
    wait "$(node_pid 3)"
    wait_for 30 health_says "n[12] served from an old copy" || fail "health: $(cat said)"
else # n3 has a higher term only if a node was slow to start
    node_kill 3
fi

say "n3 still has the write"
raftfsctl rescue --give-up n1,n2 "$T/cluster/n3" "$T/rescued" >said || fail "rescue"
raftfsd -c "$T/rescued/n3.conf" >rescued.log 2>&1 &
kill_at_end $!
same "$(raftfsctl -c "$T/rescued/admin.conf" --timeout 60 get 9:ledger)" synced "the write"
