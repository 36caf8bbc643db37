#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/cache
# find(1) over a tree that this mount has seen asks the cluster nothing, and shows at once what another mount changed.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v getfattr >/dev/null || skip "no getfattr"

requests() { getfattr -n raftfs.requests --only-values "$1"; }
asks_nothing() { # the daemon begins to keep things some milliseconds after its first read
    before=$(requests b)
    find b -ls >seen
    [ "$(requests b)" = "$before" ]
}

cluster_start 3
mkdir a b
cluster_mount a || fail "mount"
cluster_mount b || fail "mount"
mkdir a/tree a/tree/sub
for i in 1 2 3 4 5 6 7 8 9; do
    echo "$i" >"a/tree/$i"
    ln -s "../$i" "a/tree/sub/$i"
done

say "find asks nothing"
wait_for 10 asks_nothing || fail "it still asks"
same "$(grep -c tree/ seen)" 19 "files and links that it shows"

say "what the other mount does is there at once"
for i in 1 2 3 4 5 6 7 8 9; do
    chmod "60$((i % 8))" "a/tree/$i"
    same "$(stat -c %a "b/tree/$i")" "60$((i % 8))" "the mode"
    mv "a/tree/$i" "a/tree/new$i"
    [ ! -e "b/tree/$i" ] || fail "the old name is still there"
    same "$(cat "b/tree/new$i")" "$i" "the text under the new name"
    rm "a/tree/new$i"
    [ ! -e "b/tree/new$i" ] || fail "a removed file is still there"
done
same "$(ls b/tree)" sub "what is left"
