#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# A disk of 130 MiB is filled at full speed. The file can be removed, and others written.
. "$(dirname "$0")/lib.sh"
need_fuse
disk_mount small 130
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
echo kept >mnt/kept || fail "write"
tr '\0' x </dev/zero 2>errors | cat >mnt/large 2>>errors
grep -q "No space left" errors || fail "the disk is not full: $(cat errors)"

wait_for 30 rm mnt/large || fail "rm: $(tail -n 5 small/store/n1.log; du -am small)"
head -c 5000000 /dev/urandom >new
wait_for 30 cp new mnt/new || fail "no room for 5 MB: $(tail -n 5 small/store/n1.log; du -am small)"
cmp new mnt/new || fail "the new file"
same "$(cat mnt/kept)" kept "what was written before"
unmount "$T/mnt" || fail "unmount"
