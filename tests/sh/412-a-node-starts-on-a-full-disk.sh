#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# Something else has filled the disk while nothing ran: a private store starts all the same, shows
# what it holds, and files can be removed. A full XFS has no room even for a socket.
: "${RAFTFS_FS:=xfs}"
. "$(dirname "$0")/lib.sh"
need_fuse
disk_mount small 300
again() { embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"; }
again
wait_for 10 [ -e small/store/n1/ballast ] || fail "there is nothing to give up"
echo kept >mnt/kept && head -c 20000000 /dev/urandom >mnt/large || fail "write"
embedded_unmount "$T/mnt" small/store || fail "unmount"

say "not a byte is left"
head -c 1000000000 /dev/zero >small/other 2>errors && fail "1 GB went into 300 MB"
[ "$(df --output=avail small | tail -n 1)" -le 1024 ] || fail "space is left: $(df small)"
again
same "$(cat mnt/kept)" kept "what was written before"
rm mnt/large || fail "rm"
unmount "$T/mnt" || fail "unmount"
