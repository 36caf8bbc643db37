#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data cluster/kv
# Clones take next to no space. On a full disk, and when the mount is killed, cp leaves no wrong contents.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 400m
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
await_level small/store
head -c 20M /dev/urandom >new && seq 500000 >old && mkdir mnt/d && cp new old mnt/d && sync mnt || fail "write"

say "500 MB of clones on a disk of 400"
for i in $(seq 25); do cp mnt/d/new "mnt/d/clone$i" || fail "clone $i"; done

# Nothing is removed before this. It might be reclaimed only when the disk is full, and as much could then be written.
say "cp over a file on a full disk"
refused() { # the log gives back room that it had reserved
    spare=$(($(df --output=avail -B 1M small | tail -n 1) - 30))
    [ "$spare" -le 0 ] || fallocate -l "${spare}M" "small/other$(date +%N)"
    ! mkdir "mnt/$(date +%N)"
}
wait_for 20 refused || fail "directories are still made"
if cp mnt/d/clone1 mnt/d/old 2>errors; then
    cmp new mnt/d/old || fail "cp has succeeded with wrong contents"
else
    grep -q "No space left" errors && cmp old mnt/d/old || fail "the old contents are gone: $(cat errors)"
fi

say "clones are removed there"
rm mnt/d/new mnt/d/clone2* || fail "rm"
cmp new mnt/d/clone1 || fail "a clone needs its source"
has_room() { [ "$(df --output=avail -B 1M mnt | tail -n 1)" -gt 100 ]; }
rm small/other* && wait_for 30 has_room || fail "the disk stays full: $(df mnt)"

say "the mount is killed while cp runs"
(for i in $(seq 1000); do cp mnt/d/clone1 "mnt/d/killed$i" || break; done) 2>/dev/null &
copier=$!
wait_for 30 [ -e mnt/d/killed5 ] && sync mnt && kill -KILL "$(mount_pid "$T/mnt")" || fail "kill"
wait $copier
umount -l mnt && wait_for 30 embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount again"
for name in $(find mnt/d -name 'killed*' | sort -V | tail -n 3); do
    [ ! -s "$name" ] || cmp new "$name" || fail "$name is neither empty nor complete"
done
unmount "$T/mnt" || fail "unmount"
