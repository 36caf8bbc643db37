#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# btrfs writes elsewhere what is overwritten, unless a file says otherwise: the log's segments, which
# are used again and again, do, so that they find their room on a full disk.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to mount a small btrfs"
command -v mkfs.btrfs >/dev/null || skip "no mkfs.btrfs"
mkdir small
truncate -s 512M image
mkfs.btrfs -q image >/dev/null || fail "mkfs.btrfs"
mount -o loop image small 2>errors || skip "cannot mount a btrfs: $(cat errors)"
tmpfs="$tmpfs $T/small"
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
echo kept >mnt/kept || fail "write"
for segment in small/store/n1/wal/*.seg; do
    case $(lsattr "$segment" | cut -d ' ' -f 1) in
    *C*) ;;
    *) fail "$segment is copied when it is written: $(lsattr "$segment")" ;;
    esac
done
unmount "$T/mnt" || fail "unmount"
