#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# Reads of the stores that wait for the disk are not on a node's loop: sixteen readers of one mount all
# reach the disk, and so do the partial writes of committed entries on every replica. Meanwhile the nodes
# answer, and nobody calls an election.
groups=0
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/slow_disk.sh"
need_fuse
cluster_start 3
cluster_mount a || fail "mount"

term() { ctl status --json | jq -er '.groups[0].term'; }
# On a busy machine the disks hang for so long that the leader rightly hands over.
no_election() { [ "$(term)" = "$before" ] || grep -q 'hand-over .*reads of the disk hang' "$T/n$lead.log" || fail "an election"; }
has_pages() { find "$T/cluster/n$1/groups" -name '*.pages' -size +2M | grep -q .; }
waiting() { [ "$(grep -c "^$(node_pid "$1") " disk/reads)" -ge "$2" ]; } # NODE READS
is_after() { [ "$(date +%s)" -gt "$1" ]; }
patch() { printf patch | dd of="$1" bs=5 seek=100 conv=notrunc,fsync status=none; }

mkdir local
for i in $(seq 18); do
    head -c 64K /dev/urandom >"local/$i" && cp "local/$i" "a/$i" || fail "write"
done
say "more is written, until these files are in the stores' page files"
flushed() { head -c 8M /dev/urandom >>a/filler && has_pages 1 && has_pages 2 && has_pages 3; }
wait_for 30 flushed || fail "no flush"
head -c 24M /dev/urandom >>a/filler || fail "write"
cluster_mount b || fail "mount"
cmp local/18 b/18 || fail "read" # a file that is being opened holds up its other readers
lead=$(leader)
before=$(term) || fail "no term"

say "the disks hang: 16 readers wait for the leader's at once"
: >disk/stuck
readers=
for i in $(seq 16); do
    cmp "local/$i" "b/$i" &
    readers="$readers $!"
done
wait_for 30 waiting "$lead" 16 || fail "only $(wc -l <disk/reads) reads have reached the disk"
say "what needs no disk is served meanwhile"
ctl put 7:k value || fail "put"
same "$(ctl get 7:k)" value "the value"

say "a partial write waits for the disk of each replica"
patch a/17 &
writer=$!
for i in 1 2 3; do
    wait_for 30 waiting "$i" $((i == lead ? 17 : 1)) || fail "n$i does not read the block"
done
wait_for 10 is_after $(($(date +%s) + 3)) # several election time-outs
no_election

say "the disks go on"
rm disk/stuck
for pid in $readers $writer; do wait "$pid" || fail "a reader or the writer failed"; done
patch local/17
cmp local/17 b/17 || fail "the partial write is not there"
same "$(grep -c loop disk/reads)" 0 "reads on a node's loop"
no_election
ctl check >/dev/null || fail "the replicas differ"
