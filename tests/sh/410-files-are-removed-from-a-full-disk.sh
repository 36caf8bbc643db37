#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# When the disk is so full that writes are refused, locks, mounts, truncation and rm still work.
. "$(dirname "$0")/lib.sh"
need_fuse
disk_mount small 400
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
for f in kept cut gone; do echo $f >mnt/$f || fail "write"; done

say "something else fills the disk up to 30 MB"
free=$(df --output=avail -B 1M small | tail -n 1)
fallocate -l $((free - 30))M small/other || fail "fallocate"
n=0
refused() {
    n=$((n + 1))
    ! mkdir "mnt/$n" 2>errors
}
wait_for 20 refused || fail "directories are still made"
grep -qi "no space" errors || { cat errors; fail "not ENOSPC"; }

flock mnt/kept true || fail "flock"
flock -n mnt/kept true || fail "the lock stays"
truncate -s 0 mnt/cut || fail "truncate"
rm mnt/gone || fail "rm"
[ ! -e mnt/gone ] && [ ! -s mnt/cut ] || fail "nothing was removed"
unmount "$T/mnt" || fail "unmount"
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount again"
same "$(cat mnt/kept)" kept "what was not removed"

say "space comes back"
rm small/other
wait_for 30 mkdir mnt/new || fail "no directory can be made"
unmount "$T/mnt" || fail "unmount"
