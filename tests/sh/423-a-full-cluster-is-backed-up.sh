#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A cluster that takes no more writes is backed up, and restored onto a larger disk.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount cluster 300M
cluster_start 1
cluster_mount m || fail "mount"
echo kept >m/file
expect_fail dd if=/dev/urandom of=m/fill bs=1M count=400 conv=fsync -- "No space left"
sum=$(md5sum <m/fill)
ctl backup backups || fail "backup"
expect_fail ctl backup m/file/x -- "Not a directory"

unmount m || fail "unmount"
node_end 1
raftfsctl dump wal cluster/n1 | grep 'backup/' >noted
same "$(grep -c backup/good noted) $(grep -c backup/last noted)" "1 2" "successes and attempts that the cluster knows"
umount cluster || fail "umount"
cluster_start 1
ctl restore backups || fail "restore"
cluster_mount m || fail "mount"
same "$(cat m/file) $(md5sum <m/fill)" "kept $sum" "the files"
