#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/store
# The figures for terabytes in raftfs-performance(7) come from generated stores. These must be what nodes would have written.
. "$(dirname "$0")/lib.sh"
# shellcheck source=../lib/inflated.sh
. "$top/tests/lib/inflated.sh"
need_fuse
inflated_make 1 4096 1
nodes_start 3
cluster_mount mnt || fail "mount"

say "the mount lists and reads the tree"
same "$(find mnt -maxdepth 1 -name 's*' | wc -l)" 256 "the directories of the shards"
for shard in s0 s1 s2 s255; do
    same "$(find mnt/$shard -type f -printf '%s\n' | sort -n | uniq -c | xargs)" "50 0 50 4096 1 16777216" "the files of $shard"
    head -c 4096 /dev/zero | cmp - mnt/$shard/d0/f98 || fail "a small file of $shard"
    head -c 16777216 /dev/zero | cmp - mnt/$shard/large/f0 || fail "the large file of $shard"
done

say "new files get numbers of their own"
echo new >mnt/s0/d0/new || fail "create"
same "$(find mnt/s0 -printf '%i\n' | sort | uniq -d)" "" "numbers that two files have"

say "the counts of names, blocks and pages are right, so removed files leave nothing"
page_files() { find cluster/n1 -name '*.pages' | wc -l; }
has_page_files() { [ "$(page_files)" = "$1" ]; }
rm -r mnt/s1 mnt/s2 || fail "remove"
wait_for 60 has_page_files 254 || fail "n1 has $(page_files) page files"

say "the replicas agree, and the cluster is well"
ctl check >check.out 2>&1 || fail "check: $(cat check.out)"
health >health.out || fail "health: $(cat health.out)"
