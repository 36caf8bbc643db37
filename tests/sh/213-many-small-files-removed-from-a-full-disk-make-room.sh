#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data cluster/store
# The disk is full of files of 1 MiB. Each second one is removed; nearly as many can be written again.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 400m
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
head -c 1048576 /dev/urandom >text
n=0
while cp text "mnt/old$n" 2>errors; do n=$((n + 1)); done
grep -q "No space left" errors || fail "the disk is not full: $(cat errors)"
[ $n -gt 100 ] || fail "only $n files fit"

rm mnt/old*[13579] || fail "rm"
again=$((n / 2 * 9 / 10))
for i in $(seq $again); do # what was removed comes back in steps
    wait_for 30 cp text "mnt/new$i" || fail "no room for file $i of $again: $(df -m small mnt)"
done
for f in mnt/old0 mnt/new1 "mnt/new$again"; do cmp text $f || fail "$f"; done
unmount "$T/mnt" || fail "unmount"
