#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# A node whose disk is full: the others go on; when it is the last one, writes fail with ENOSPC and
# work again once there is space: files were removed, or the disk has grown.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 300m
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
echo kept >mnt/kept || fail "write"
fill() {
    n=0
    while [ $n -lt 60 ] && { head -c 8000000 /dev/urandom >"mnt/fill$n"; } 2>errors; do n=$((n + 1)); done
    [ $n -lt 60 ] || fail "480 MB went into 300"
    grep -qi "no space" errors || { cat errors; fail "not ENOSPC"; }
    same "$(cat mnt/kept)" kept "what was written before"
}
written() { # the shell does not tell of an error in close
    echo again >mnt/again && [ "$(cat mnt/again)" = again ]
}
fill
say "full after $n files; they are removed, by a new mount too"
flock mnt/kept true || fail "lock"
rm mnt/fill0 || fail "remove"
unmount "$T/mnt" || fail "unmount"
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount on a full disk"
rm mnt/fill* || fail "remove all"
wait_for 30 written || fail "nothing was freed"
fill
say "full after $n files; the disk grows"
mount -o remount,size=900m "$T/small" || fail "remount"
wait_for 30 written || fail "writes still fail"
same "$(cat mnt/again)" again "content"
unmount "$T/mnt" || fail "unmount"
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount again"
same "$(cat mnt/kept)$(cat mnt/again)" keptagain "after a restart"
unmount "$T/mnt" || fail "unmount"
