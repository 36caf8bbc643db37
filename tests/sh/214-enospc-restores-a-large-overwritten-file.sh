#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data cluster/store
# A file is written anew with more than the disk takes. The old text is there again, and the room of the
# new one is free.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 500m
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
head -c 20000000 /dev/urandom >old
head -c 600000000 /dev/zero | tr '\0' 'n' >new
cp old mnt/f || fail "the first text"

for i in 1 2; do
    cp new mnt/f 2>errors && fail "600 MB fit into 500"
    grep -q "No space left" errors || fail "$(cat errors)"
    cmp old mnt/f || fail "the old text is not there, try $i"
done
head -c 100000000 new >less
wait_for 60 cp less mnt/f || fail "100 MB do not fit: $(df -m mnt)"
cmp less mnt/f || fail "the new text"
unmount "$T/mnt" || fail "unmount"
