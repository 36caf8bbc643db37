#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data cluster/store
# On a full disk a file can be written as soon as one of its size was removed.
. "$(dirname "$0")/lib.sh"
need_fuse
disk_mount small 400
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
tr '\0' x </dev/zero 2>errors | cat >mnt/old 2>>errors
grep -q "No space left" errors || fail "the disk is not full: $(cat errors)"
size=$(($(stat -c %s mnt/old) / 4 * 3))
[ $size -gt 50000000 ] || fail "only $size bytes fit"

rm mnt/old || fail "rm"
head -c $size /dev/zero | tr '\0' y >mnt/new || fail "no room for what was just removed"
sync mnt/new || fail "sync"
same "$(stat -c %s mnt/new)" "$size" "size of the new file"
unmount "$T/mnt" || fail "unmount"
