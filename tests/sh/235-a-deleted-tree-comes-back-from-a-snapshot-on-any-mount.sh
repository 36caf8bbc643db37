#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse cluster/kv
# A snapshot on a cluster: it has all that a write-back mount did before it took it, outlives moves of shards and, in
# the long form, a node; other mounts and a read-only one show it; and once it is removed it is stale.
. "$(dirname "$0")/lib.sh"
groups=2
need_fuse
for tool in getfattr python3; do command -v $tool >/dev/null || skip "no $tool"; done
export LC_ALL=C
cluster_start 3
await_shards
ctl cert add reader --read-only >/dev/null || fail "cert add"
cluster_mount "$T/a" -o writeback && cluster_mount "$T/b" && guest_mount reader || fail "mount"

mkdir source && for d in 1 2 3 4; do mkdir source/$d && seq $d 200 | split -l 20 - source/$d/ || fail "split"; done
head -c "$(by_tier 3M 40M)" /dev/urandom >source/large
cp -a source a/tree && mkdir a/.snap/s && rm -r a/tree || fail "copy, take and remove"

say "the shards of the tree move"
large=$(stat -c %i a/.snap/s/tree/large)
ctl --timeout 60 group leave 1 >said 2>&1 || fail "group leave: $(cat said)"
if [ "$(by_tier short long)" = long ]; then
    say "a node is replaced, and another one dies"
    node_kill 3
    node_come 4 replace n3 "n4=127.0.0.1:$(free_port)"
    ctl health --wait=120s >said 2>&1 || fail "health: $(cat said)"
    node_kill 1
fi

say "other mounts have it, with the same inode numbers"
diff -r source reader/.snap/s/tree || fail "the read-only mount"
same "$(stat -c %i reader/.snap/s/tree/large) $(ls reader/.snap)" "$large s" "the read-only mount's view"
expect_fail mkdir reader/.snap/t -- "Read-only file system"
expect_fail rmdir reader/.snap/s -- "Read-only file system"
cp -a b/.snap/s/tree b/ && diff -r source a/tree || fail "the copy"

say "the kernel caches its names and attributes"
asked() { getfattr -n raftfs.asked --absolute-names --only-values "$T/reader"; }
requests=$(cd reader/.snap/s/tree && before=$(asked) && find . -size +0 >/dev/null && echo $(($(asked) - before)))
[ "$requests" -lt "$(find source -type f | wc -l)" ] || fail "$requests requests for a second walk"

say "a file that is open while another mount removes its snapshot is stale"
exec 3<a/.snap/s/tree/large
rmdir b/.snap/s || fail "rmdir"
is_stale() { # each read gives the right bytes until one fails
    python3 -c 'import errno, os, sys
os.posix_fadvise(3, 0, 0, os.POSIX_FADV_DONTNEED)
try:
    data = os.pread(3, 1 << 20, 1 << 20)
except OSError as e:
    sys.exit(e.errno != errno.ESTALE)
if data != os.pread(os.open("source/large", os.O_RDONLY), 1 << 20, 1 << 20)[:len(data) or 1]:
    open("wrong", "w")
sys.exit(1)'
}
wait_for 30 is_stale && [ ! -e wrong ] || fail "it is not stale, or gave wrong bytes"
exec 3<&-
for mount in a reader; do wait_for 10 test ! -e $mount/.snap/s || fail "$mount still shows it"; done

say "its name can be used again"
echo new >b/tree/large && mkdir b/.snap/s || fail "take"
same "$(cat a/.snap/s/tree/large reader/.snap/s/tree/large | tr -d '\n')" newnew "the new snapshot"
