#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/data cluster/store
# A file that is saved again when there is no room for more keeps the old text, or gets a new one of its
# size; df and fallocate say that the disk is full.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 400m
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
seq 20000 >old
seq 40000 >new
seq 20001 39999 | head -c "$(stat -c %s old)" >same # as many bytes
for f in shell copy sort; do cp old mnt/$f || fail "write"; done
seq 500000 >long
seq 900000 >longer
seq 500001 999999 | head -c "$(stat -c %s long)" >long_too
cp long mnt/long || fail "write"

say "something else fills the disk up to 30 MB" # below the reserve of 48, even if the log frees a segment later
fill() { # again and again, for the log gives back room that it had reserved
    free=$(df --output=avail -B 1M small | tail -n 1)
    [ "$free" -le 30 ] || fallocate -l $((free - 30))M "small/other$(date +%N)" || fail "fallocate"
}
refused() { fill && ! mkdir "mnt/$(date +%N)" 2>/dev/null; }
wait_for 20 refused || fail "directories are still made"
full() { [ "$(df --output=pcent mnt | tail -n 1 | tr -d ' ')" = 100% ]; }
wait_for 20 full || fail "df says $(df mnt | tail -n 1)"
expect_fail fallocate -l 1G mnt/shell -- "No space left"

cat new 2>errors >mnt/shell && fail "there was room"
expect_fail cp new mnt/copy -- "No space left"
expect_fail sort -n -o mnt/sort new -- "No space left"
for f in shell copy sort; do cmp old mnt/$f || fail "$f is neither old nor new"; done
expect_fail cp longer mnt/long -- "No space left"
cmp long mnt/long || fail "a text of several MB is neither old nor new"
cat long_too >mnt/long || fail "a text of several MB finds no room, though it is as long as the old one"
cmp long_too mnt/long || fail "of a text of several MB not all is there"
cat same >mnt/copy || fail "a text of the same size finds no room"
cmp same mnt/copy || fail "what was saved is not there"
: >mnt/shell
same "$(stat -c %s mnt/shell)" 0 "size of what was emptied"
unmount "$T/mnt" || fail "unmount"
