#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# A tmpfs is mounted on a directory of one mount. Whatever another mount creates, renames and removes
# beside this directory, it stays where it is.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
tmpfs_mount "$T/b/d/m" 1M
echo kept >b/d/m/file
lives() { mountpoint -q b/d/m && [ "$(cat b/d/m/file)" = kept ]; }
lives || fail "it was never there"

for i in 1 2 3 4 5; do
    for dir in . d; do
        echo "$i" >"a/$dir/f" && mkdir "a/$dir/x" && mv "a/$dir/f" "a/$dir/x/g" || fail "a cannot create"
        same "$(cat "b/$dir/x/g")" "$i" "what b reads"
        lives || fail "it is gone after a created and renamed in $dir"
        mv "a/$dir/x" "a/$dir/y" && chmod 711 a/d/m && rm -r "a/$dir/y" || fail "a cannot remove"
        [ ! -e "b/$dir/x" ] && [ ! -e "b/$dir/y" ] || fail "b sees what a removed"
        lives || fail "it is gone after a removed in $dir"
    done
done
umount b/d/m && unmount "$T/a" && unmount "$T/b" || fail "unmount"
