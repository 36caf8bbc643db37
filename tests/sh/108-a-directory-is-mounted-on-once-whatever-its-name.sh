#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# The second raftfs on a directory is refused, also where the mount table writes its name otherwise;
# a private store may lie on any disk, also one behind FUSE, but not on a raftfs.
. "$(dirname "$0")/lib.sh"
need_fuse

say "a name with a blank, a tab and a backslash"
odd=$(printf '%s/a b\tc\\d' "$T")
mkdir "$odd"
raftfs -o data="$T/store" "$odd" || fail "mount"
echo x >"$odd/f" || fail "write"
expect_fail raftfs -o data="$T/store2" "$odd" -- "mounted there already"
fusermount3 -u "$odd" || fail "unmount"

say "a store on a disk behind FUSE, again and again"
mkdir disk mirror
mounts="$T/mirror"
"$bin/tests/lib/mirror" disk "$T/mirror" || fail "mirror"
for time in first second; do
    mkdir -p mnt
    mounts="$T/mnt $T/mirror"
    raftfs -o data="$T/mirror/store" "$T/mnt" || fail "$time mount of a store behind FUSE"
    echo $time >>mnt/times
    unmount "$T/mnt" || fail "unmount"
done

say "a store on a raftfs is refused"
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt2 mnt/store
expect_fail raftfs -o data="$T/mnt/store" "$T/mnt2" -- "lies on a raftfs"
expect_fail raftfs -o data="$T/mnt/new/store" "$T/mnt2" -- "lies on a raftfs"
ln -s mnt link
expect_fail raftfs -o data="$T/link/store" "$T/mnt2" -- "lies on a raftfs"
unmount "$T/mnt" || fail "unmount"
wait_for 30 store_has_ended mirror/store || fail "the store on the mirror does not end"
fusermount3 -u mirror || fail "unmount of the mirror"
