#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/writeback
# A write-back mount is killed. Another mount finds the tree as it was after some operation, with the right link and
# entry counts. That operation is at most a second old, and not before the last fsync, synchronous write or umount.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=3
cluster_start 1
cluster_mount "$T/b" || fail "mount b"
crashes=$(seq -f crash%g "$(by_tier 3 60)")
barriers="fsync fdatasync O_SYNC O_DSYNC O_DIRECT"

say "umount(8) leaves nothing to recall or to report"
ln -s "$bin/fs/fuse/raftfs" umount.fuse.raftfs
writeback_mount a && history run a/umount 200 || fail "operations"
has_logged a
./umount.fuse.raftfs "$T/a" || fail "umount"
holder_has_ended || fail "umount has not waited"
history check b/umount 200 || fail "after umount"
ctl health --json >health
jq -e '.health != "not serving" and all(.findings[]; .kind != "possible-loss" and .kind != "delegation-wait")' health >/dev/null ||
    fail "health: $(cat health)"

say "killed at random moments"
for tree in $crashes; do
    writeback_mount a && history crash "a/$tree" "$server" || fail "$tree"
    forget_mount a
done

say "killed right after each kind of barrier"
for tree in $barriers; do
    writeback_mount a && history barrier "a/$tree" "$server" "$tree" || fail "$tree"
    forget_mount a
done

node_kill 1
nodes_start 1
for tree in $crashes $barriers; do
    history check "b/$tree" || fail "$tree"
    find "b/$tree" -type d -printf '%n %p\n' | while read -r links dir; do
        same "$links" $(($(find "$dir" -mindepth 1 -maxdepth 1 -type d | wc -l) + 2)) "links of $dir"
    done
    rm -r "b/$tree" || fail "a directory of $tree counts entries that it does not have"
done
unmount "$T/b" || fail "unmount"
