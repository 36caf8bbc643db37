#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/fuse
# Lines of fstab mount, once however often `mount -a` runs; the options of mount(8) do what they say.
# mount(8) gives its helpers no PATH: raftfs must stand where a shell looks by itself. In a mount
# namespace of our own it does.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
need_fuse
[ -n "${OWN_MOUNTS:-}" ] || skip "run as root, to mount in a namespace of its own"
[ -x /sbin/mount.fuse3 ] || skip "no mount.fuse3"
programs_for_all bin
mount --bind bin /usr/local/bin || fail "bind mount"

# fstab LINE: it alone. Blanks in names are written \040 there.
fstab() { printf '%s\n' "$*" >"$T/fstab"; }
mount_it() { timeout 60 mount -T "$T/fstab" "$1" || fail "mount of: $(cat fstab)"; }
options() { findmnt -n -o OPTIONS --mountpoint "$1" | tr ',' '\n'; }
has() { options "$1" | grep -qx -- "$2" || fail "$2 is not in force: $(options "$1" | tr '\n' ' ')"; }
has_not() { ! options "$1" | grep -qx -- "$2" || fail "$2 is in force"; }
mkdir mnt "a mount"
mounts="$T/mnt"

say "the configuration file is the source, here with a blank in both names"
cluster_start 1
cp cluster/client.conf "cluster/my client.conf"
fstab "$T/cluster/my\040client.conf $T/a\040mount fuse.raftfs _netdev,nofail 0 0"
mount_it "$T/a mount"
echo by source >"a mount/f" || fail "write"
same "$(findmnt -n -o SOURCE,FSTYPE --raw --mountpoint "$T/a mount")" "$T/cluster/my\\x20client.conf fuse.raftfs" "source"

say "mount -a leaves alone what is mounted"
timeout 60 mount -a -T "$T/fstab" >again 2>&1 || fail "mount -a: $(cat again)"
same "$(findmnt -n --raw -t fuse.raftfs -o TARGET | grep -c "$T/a")" 1 "mounts"
umount "$T/a mount" || fail "umount"

say "none or raftfs as the source, and conf="
for source in none raftfs; do
    fstab "$source $T/mnt fuse.raftfs conf=$T/cluster/client.conf,defaults,noauto,x-systemd.automount 0 0"
    mount_it "$T/mnt"
    same "$(cat mnt/f)" "by source" "content"
    unmount "$T/mnt" || fail "unmount"
done

say "what mount(8) hands to every filesystem"
fstab "none $T/mnt fuse.raftfs data=$T/store,fsname=my\040files,relatime,nodiratime,nosymfollow,noexec,comment=x 0 0"
mount_it "$T/mnt"
for option in relatime nodiratime nosymfollow noexec rw; do has "$T/mnt" $option; done
same "$(findmnt -n -o SOURCE --mountpoint "$T/mnt")" "my files" "fsname"

say "remounted read-only, and back"
mount -T "$T/fstab" -o remount,ro "$T/mnt" || fail "remount,ro"
touch mnt/no 2>/dev/null && fail "written to a filesystem that is read-only"
has "$T/mnt" noexec
mount -o remount,rw,exec "$T/mnt" || fail "remount,rw"
has_not "$T/mnt" noexec
echo yes >mnt/yes || fail "write after remount"
unmount "$T/mnt" || fail "unmount"

say "a line of /proc/mounts, copied"
fstab "raftfs $T/mnt fuse.raftfs data=$T/store,rw,nosuid,nodev,relatime,user_id=0,group_id=0,default_permissions,allow_other 0 0"
mount_it "$T/mnt"
same "$(cat mnt/yes)" yes "content"
unmount "$T/mnt" || fail "unmount"

say "called as a helper of its own"
mkdir helper && ln -s "$(command -v raftfs)" helper/mount.fuse.raftfs
helper/mount.fuse.raftfs none "$T/mnt" -n -v -o "rw,data=$T/store,_netdev,user" -t fuse.raftfs || fail "mount.fuse.raftfs"
same "$(cat mnt/yes)" yes "content"
unmount "$T/mnt" || fail "unmount"
helper/mount.fuse.raftfs none "$T/mnt" -f -o "data=$T/store" -t fuse.raftfs || fail "mount -f"
is_mounted "$T/mnt" && fail "mount -f has mounted"

say "with user in fstab an ordinary user mounts and unmounts"
mkdir -p home/mnt && chown -R nobody home
mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse || skip "the rest: cannot make a /dev/fuse for all"
fstab "none $T/home/mnt fuse.raftfs data=$T/home/store,noauto,user 0 0"
mount --bind fstab /etc/fstab || fail "bind mount"
runuser -u nobody -- mount "$T/home/mnt" || fail "mount as nobody"
runuser -u nobody -- touch home/mnt/f || fail "write as nobody"
has "$T/home/mnt" noexec
runuser -u nobody -- umount "$T/home/mnt" || fail "unmount as nobody"
is_mounted "$T/home/mnt" && fail "still mounted"

say "what contradicts itself is refused"
expect_fail raftfs "$T/cluster/client.conf" "$T/mnt" -o data="$T/store" -- "private store"
expect_fail raftfs "$T/absent.conf" "$T/mnt" -- "absent.conf"
