#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# What the kernel asks raftfs for: a file is read by the megabyte, and a write is one request.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root: only root may tell the kernel to read ahead"
mkdir mnt
mounts="$mounts $T/mnt"
mount_logs=$T/requests
raftfs -d -o data="$T/store" mnt >requests 2>&1 &
wait_for 20 grep -q "mounted at=" requests || fail "mount" # it serves before it has set the read-ahead
[ -w "/sys/class/bdi/$(mountpoint -d mnt)/read_ahead_kb" ] || skip "/sys cannot be written here"
asked() { grep -c "opcode: $1 " requests; }

head -c 32M /dev/urandom >file
cp file mnt/file || fail "write"
before=$(asked READ)
dd if=mnt/file of=copy bs=64k 2>/dev/null || fail "read"
cmp file copy || fail "it reads differently"
reads=$(($(asked READ) - before))
[ "$reads" -le 40 ] || fail "32 MiB were read in $reads requests"

before=$(asked GETXATTR)
dd if=/dev/zero of=mnt/small bs=100 count=200 2>/dev/null || fail "write"
attributes=$(($(asked GETXATTR) - before))
[ "$attributes" -le 2 ] || fail "200 writes asked for $attributes attributes"
unmount "$T/mnt" || fail "unmount"
