#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# A side file of the log becomes a page file. On btrfs it has checksums, unlike the segments beside it, and the room that
# was reserved for it and not used comes back.
. "$(dirname "$0")/lib.sh"
need_fuse
loop_mount small 600 btrfs
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
await_level small/store
side_files() { find small/store/n1/groups -name '[89a-f]*.pages'; }
is_linked() { dd if=/dev/urandom of="$(mktemp -p mnt)" bs=1M count=1 conv=fsync status=none && side_files | grep .; }
wait_for 30 is_linked || fail "the store has taken no side file"
embedded_unmount "$T/mnt" small/store || fail "unmount"
# After a start the store may copy the pages and remove the file, so the test keeps a link of its own.
file=small/side.pages
ln "$(side_files | head -n 1)" "$file" || fail "the side file is gone"
# A start gives back what the end has not.
embedded_mount "$T/mnt" -o data="$T/small/store" && embedded_unmount "$T/mnt" small/store || fail "mount again"

! lsattr "$file" | grep '^[^ ]*C' || fail "it has no checksums"
used() { sync -f small && sync -f small && df -k --output=used small | tail -n 1; }
size=$(($(stat -c %s "$file") / 1024)) before=$(used)
: >"$file"
taken=$((before - $(used)))
[ $taken -le $((size + 2048)) ] || fail "$size KiB took $taken KiB"
