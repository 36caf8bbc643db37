#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# With umount.fuse.raftfs installed, nothing writes to a private store once umount(8) has returned.
# The helper lies in /sbin only in a mount namespace of our own.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
need_fuse
[ -n "${OWN_MOUNTS:-}" ] || skip "run as root, to mount in a namespace of its own"
[ -d /sys/class/bdi ] || skip "no /sys"
programs_for_all programs
mkdir sbin bound
ln -s "$T/programs/raftfs" sbin/umount.fuse.raftfs
mount -t overlay -o "lowerdir=$T/sbin:$(realpath /sbin)" overlay /sbin || skip "no overlayfs"
mkdir -p /run/mount && mount -t tmpfs -o mode=755 tmpfs /run/mount || fail "a utab of our own"
runs() { pgrep -f -- "$T/$1" >/dev/null; }
# A store that stands still keeps raftfs from ending.
stop_store() { store=$(pgrep -f -- "$T/store/n1.conf") && kill -STOP "$store"; }

say "however the mount is named, all has ended when umount returns"
for name in "$T/mnt" "$T/mnt/" mnt "-c $T/mnt" "-R $T/mnt"; do
    embedded_mount "$T/mnt" && echo "$name" >mnt/file || fail "mount"
    # shellcheck disable=SC2086 # some have an option
    umount $name || fail "umount $name"
    ! runs store || fail "umount $name returned while these run: $(pgrep -af -- "$T/store")"
done
same "$(cat /run/mount/utab)" "" "what is left in utab"

say "a copy of the store that is made at once has the files"
cp -a store copy
raftfs -o data="$T/copy" "$T/mnt" || fail "mount the copy"
same "$(cat mnt/file)" "-R $T/mnt" "the file"

say "a busy mount fails as any other"
{ expect_fail umount "$T/mnt" -- "target is busy"; } <mnt/file

say "while a bind mount remains raftfs serves it, and the last umount waits"
mounts="$mounts $T/bound"
mount --bind mnt bound || fail "bind mount"
timeout 60 umount "$T/mnt" || fail "umount of the first"
cat bound/file >/dev/null || fail "the bind mount"
umount bound || fail "umount of the last"
! runs copy || fail "umount of the last returned early"

say "a long wait says what it is for"
embedded_mount "$T/mnt" && stop_store || fail "mount"
umount -c "$T/mnt" 2>said &
waiting=$!
wait_for 30 grep -q "waiting for raftfs (process [0-9]*)" said || fail "said: $(cat said)"
kill -CONT "$store"
wait $waiting || fail "umount"
! runs store || fail "umount returned early"

say "umount -l does not wait"
embedded_mount "$T/mnt" && stop_store || fail "mount"
umount -c -l "$T/mnt" || fail "umount -l"
runs store || fail "umount -l has waited"
kill -CONT "$store"

say "the options of fstab stay in utab"
echo "$T/programs/raftfs $T/mnt fuse data=$T/copy,_netdev 0 0" >fstab
mount -T fstab "$T/mnt" || fail "mount"
grep -q _netdev /run/mount/utab || fail "utab: $(cat /run/mount/utab)"
umount "$T/mnt" || fail "umount"
! runs copy || fail "umount returned early"

say "the mount of a user is waited for, by that user and by root"
as_user="setpriv --reuid 65534 --regid 65534 --clear-groups"
mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse && tmpfs="$tmpfs /dev/fuse" || skip "the rest: cannot make a /dev/fuse for all"
install -d -o 65534 home home/mnt
mounts="$mounts $T/home/mnt"
for who in "$as_user" ""; do
    $as_user programs/raftfs -o data="$T/home/store" "$T/home/mnt" || fail "mount"
    $who umount "$T/home/mnt" || fail "umount"
    ! runs home/store || fail "${who:-root}: umount returned early"
done
