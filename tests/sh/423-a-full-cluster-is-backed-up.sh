#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# A cluster that takes no more writes is backed up, and restored onto a larger disk.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount cluster 340M # with less, the log and the ballast alone fill it in the first second
cluster_start 1
cluster_mount m || fail "mount"
echo kept >m/file
expect_fail dd if=/dev/urandom of=m/fill bs=1M count=400 conv=fsync -- "No space left"
sum=$(md5sum <m/fill)
ctl backup backups || fail "backup"
health_says() { ctl health | grep "$1"; }
wait_for 10 health_says "the last backup succeeded" || fail "the backup is not noted: $(ctl health)"
expect_fail ctl backup m/file/x -- "Not a directory"
wait_for 10 health_says "backup.*Not a directory" || fail "its failure is not noted: $(ctl health)"

unmount m || fail "unmount"
node_end 1
umount cluster || fail "umount"
cluster_start 1
ctl restore backups || fail "restore"
cluster_mount m || fail "mount"
same "$(cat m/file) $(md5sum <m/fill)" "kept $sum" "the files"
