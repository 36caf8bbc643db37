#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/install cluster/raftfsd cluster/survey
# What join and `raftfsctl fstab` do to lines, mounts and mount points, on a machine without autofs. tests/boot.sh has the
# real systemd.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 1
mkdir probe && chattr +i probe && chattr -i probe || skip "tmpfs has no immutable flag"
is_safe() { findmnt -n -o OPTIONS "$1" | grep -q nosuid,nodev; }
is_protected() { expect_fail mkdir "$1/local" -- "not permitted"; }
notices() { raftfsctl health --json | jq -e ".findings[] | select(.kind == \"$1\")"; }
is_content() { ! notices mount-unsafe; }
# One slow write of a busy machine counts until the node has written much more.
is_well() { raftfsctl health --json | jq -en 'all(input.findings[]; .health == "well" or .kind == "slow-disk")'; }

say "a mount of join allows no setuid programs or devices, and takes no writes while it is missing"
raftfsctl init /srv/raftfs --nodes 1 --ssh --mount /mnt/kv >init.log 2>&1 || fail "init"
await_mount 1 /mnt/kv
is_safe /mnt/kv && mkdir /mnt/kv/part && umount /mnt/kv || fail "$(findmnt /mnt/kv)"
is_protected /mnt/kv
raftfsctl bundle n1 --mount /mnt/kv | raftfsctl join --no-start >join.log 2>&1 || fail "a second join"
if [ "$(by_tier short long)" = long ]; then wait_for 120 notices mount-missing || fail "$(raftfsctl health)"; fi

say "health notices the line of 0.5.0, and stays well"
chattr -i /mnt/kv && sed -i 's/,nosuid,nodev//' /etc/fstab && mkdir -p /mnt/bound /mnt/used/file || fail "going back"
printf '%s\n' '/mnt/kv/part /mnt/bound none bind,ro' '/mnt/kv/part /mnt/used none bind' '# mine' >>/etc/fstab
mount -a && ! is_safe /mnt/bound || fail "mount"
mkdir /mnt/unlisted && mount --bind /mnt/kv/part /mnt/unlisted && ! is_safe /mnt/unlisted || fail "bind"
wait_for 30 notices mount-unsafe && wait_for 30 is_well || fail "$(raftfsctl health)"

say "fstab update secures running mounts, and protects the empty directories below them"
raftfsctl fstab update >update.log 2>&1 || fail "update"
for dir in kv bound used unlisted; do is_safe /mnt/$dir || fail "$(findmnt /mnt/$dir)"; done
expect_fail touch /mnt/bound/file -- "Read-only"
wait_for 30 is_content || fail "$(raftfsctl health)"
same "$(grep warning update.log | grep -o '/mnt/[a-z]*')" /mnt/used "the warnings"
grep -q "unmount it first" update.log || fail "the advice would move the files of the cluster"
umount /mnt/unlisted /mnt/used /mnt/bound /mnt/kv && rmdir /mnt/used/file || fail "the local files"
is_protected /mnt/kv
is_protected /mnt/bound
mount -a && is_safe /mnt/kv && is_safe /mnt/bound || fail "the lines: $(cat /etc/fstab)"

say "a line whose path has a symbolic link is not passed over in silence"
ln -s /mnt /srv/link && sed -i 's| /mnt/used | /srv/link/used |' /etc/fstab || fail "the link"
raftfsctl fstab update | grep "warning: .*/srv/link is a symbolic link" || fail "no warning"
expect_fail raftfsctl fstab update -- "/srv/link/used none"
expect_fail raftfsctl fstab remove /mnt/kv -- "/srv/link is a symbolic link"
sed -i 's| /srv/link/used | /mnt/used |' /etc/fstab

say "fstab remove keeps the lines of a busy mount, and otherwise undoes everything"
expect_fail raftfsctl fstab remove /mnt -- "mounts no cluster"
expect_fail env -C /mnt/kv raftfsctl fstab remove /mnt/kv -- "cannot stop"
same "$(grep -c /mnt/kv /etc/fstab)" 3 "the lines"
mount --bind /mnt/kv/part /mnt/unlisted || fail "bind"
raftfsctl fstab remove /mnt/kv/ >remove.log 2>&1 && rmdir /mnt/kv /mnt/bound /mnt/used || fail "remove"
same "$(cat /etc/fstab)" "# mine" "fstab"
grep -q "warning: .*/mnt/unlisted" remove.log && umount /mnt/unlisted || fail "the remaining bind mount is not named"

say "update, join and remove know the other forms of a line"
conf=/srv/raftfs/client.conf
for line in "raftfs#$conf /mnt/kv fuse rw" "$(command -v raftfs) /mnt/kv fuse3 conf=$conf,user=ann"; do
    echo "$line" >/etc/fstab && mkdir -p /mnt/kv && mount /mnt/kv && ! is_safe /mnt/kv || fail "mount $line"
    raftfsctl fstab update >update.log 2>&1 && is_safe /mnt/kv || fail "update $line"
    raftfsctl bundle n1 --mount /mnt/kv | raftfsctl join --no-start >join.log 2>&1 || fail "join $line"
    same "$(cat /etc/fstab)" "$line,nosuid,nodev" "fstab"
    raftfsctl fstab remove /mnt/kv >remove.log 2>&1 && ! mountpoint -q /mnt/kv || fail "remove $line"
done

say "update names each line that it cannot handle, and secures the others"
ln -s kv /mnt/link && cat >/etc/fstab <<END || fail "fstab"
raftfs-new#$conf /mnt/new fuse
$conf mnt/new fuse.raftfs
$conf /mnt/link fuse.raftfs noauto
$conf /mnt/noted fuse.raftfs _netdev # note
$conf /mnt/noted fuse.raftfs noauto 0 # note
$conf /mnt/kv fuse.raftfs noauto 0 0 # note
tmpfs /mnt/other tmpfs noauto # note
END
expect_fail raftfsctl fstab update -- "line 2 ($conf mnt/new fuse.raftfs)"
same "$(sed 's/.*, line \([0-9]\) .*/\1/' .err | xargs)" "1 2 3 4 5" "the named lines"
grep -q 'noauto,nosuid,nodev 0 0' /etc/fstab || fail "$(cat /etc/fstab)"
grep -q '_netdev,nosuid,nodev # note' /etc/fstab || fail "systemd would allow setuid: $(cat /etc/fstab)"
! grep -E 'Not a directory|noted is mounted' .out || fail "a misleading report"
