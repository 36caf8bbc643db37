#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A mount point may be named with slashes, dots and symbolic links, even if the mount keeps the caller out or is dead.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to restart another user's mount"
need_own_mounts
mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse && tmpfs="$tmpfs /dev/fuse" || skip "cannot make a /dev/fuse for all"
cluster_start 1
programs_for_all installed
PATH=$T/installed:$PATH
mkdir -p home/mnt home/other && mounts="$mounts $T/home/mnt"
ln -s home/mnt/ relative && ln -s "$T/relative/." absolute && ln -s home/other sibling && ln -s loop loop &&
    ln -s installed/raftfs umount.fuse.raftfs && chown -R 65534:65534 home cluster || fail "prepare"
as_user="setpriv --reuid 65534 --regid 65534 --clear-groups"
mount_as_user() {
    $as_user raftfs -f -o "conf=$T/cluster/client.conf" "$1" 2>>mnt.log &
    holder=$!
    wait_for 30 $as_user test -d home/mnt/jobs || fail "mount $1"
}
is_dead() { $as_user ls home/mnt 2>&1 | grep "not connected"; }

say "root restarts a user's mount"
mount_as_user home/mnt
for path in "$T/home/mnt/" "/$T//home/./mnt/.//" absolute/ sibling/../mnt/; do upgrade "$path"; done
for path in home/mnt/.. home/mnt/jobs missing/../home/mnt loop; do
    expect_fail raftfs --restart $path -- "no raftfs is mounted there"
done

say "a dead mount is replaced"
kill -KILL $holder && wait_for 20 is_dead || fail "the mount lives on"
mount_as_user relative/

say "umount's helper waits for the daemon"
kill -STOP $holder
./umount.fuse.raftfs absolute/ 2>said &
helper=$!
wait_for 30 grep "waiting for raftfs" said || fail "it does not wait: $(cat said)"
kill -CONT $holder
wait $helper && ! is_mounted "$T/home/mnt" || fail "umount: $(cat said)"
