#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# The disk is full of files of 1 MiB, and each eighth is removed. The store gives that space back, though it has to
# copy seven bytes for each and a writer takes what it can meanwhile.
. "$(dirname "$0")/lib.sh"
need_fuse
disk_mount small 300
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
head -c 1048576 /dev/urandom >text
n=0
while cp text "mnt/old$n" 2>errors; do n=$((n + 1)); done
grep -q "No space left" errors || fail "the disk is not full: $(cat errors)"

for i in $(seq 0 8 $((n - 1))); do rm "mnt/old$i" || fail "rm"; done
again=$((n / 8 * 3 / 4))
for i in $(seq $again); do
    wait_for 30 cp text "mnt/new$i" || fail "no room for file $i of $again: $(df -m small mnt)"
done
size() { du -sm small/store/n1/groups 2>/dev/null | cut -f 1; }
collected() { [ "$(size)" -le $((n + 6)) ]; }
wait_for 30 collected || fail "fewer than $n files take $(size) MiB: $(df -m small)"
for f in mnt/old1 "mnt/new$again"; do cmp text "$f" || fail "$f"; done
unmount "$T/mnt" || fail "unmount"
