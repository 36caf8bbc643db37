#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# Bits flip in the file data of all three nodes, but never in all copies of a page, while a file is written and read.
# No call fails, no byte is wrong, no node ends, and no store is replaced.
. "$(dirname "$0")/lib.sh"
expect_damage
need_fuse
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 1 >init.log || fail "raftfsctl init"
for i in 1 2 3; do echo 'scrub-rate 500' >>"cluster/n$i.conf"; done
nodes_start 3
await_shards
await_level cluster
cluster_mount mnt || fail "mount"
page_load() { python3 "$top/tests/lib/page_load.py" "$@"; }
page_load load mnt/file copy stop >load.log 2>&1 &
load=$!
has_written() { [ "$(stat -c %s copy.writes)" -gt "$1" ] || ! kill -0 $load; }
has_pages() { find "cluster/n$1/groups" -name '*.pages' -size +512k | grep -q .; }
for i in 1 2 3; do wait_for 120 has_pages $i || fail "n$i has no page file"; done

for round in $(seq "$(by_tier 4 50)"); do
    page_load flip 20 cluster/n1 cluster/n2 cluster/n3 || fail "flip"
    wait_for 20 ctl leader move -g 1 n$((round % 3 + 1)) || fail "leader move"
    wait_for 120 has_written $(($(stat -c %s copy.writes) + 12)) || fail "the load has stalled"
done
: >stop
wait $load || fail "the load: $(cat load.log)"

ctl scrub >scrub.out || fail "scrub: $(cat scrub.out)"
await_level cluster
ctl check >check.out || fail "the replicas differ: $(cat check.out)"
cluster_mount other || fail "mount"
cmp copy other/file || fail "the file differs"
for i in 1 2 3; do
    kill -0 "$(node_pid $i)" || fail "n$i has ended"
    grep -q page-repaired n$i.log || fail "n$i has repaired nothing"
    ! grep -E 'page-lost|damaged gid=' n$i.log || fail "n$i did more than repair pages"
done
