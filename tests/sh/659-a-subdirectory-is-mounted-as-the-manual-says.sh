#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse man
# The fstab lines under COMING FROM NFS in raftfs(7) give users one directory, and nothing else.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to bind a directory"
as_ann() { setpriv --reuid 1234 --regid 1234 --clear-groups "$@"; }
localize() { sed "s|/srv/raftfs|$T/cluster|; s|/mnt/\.private|$T/private|g; s| /home | $T/home |"; }
cluster_start 1
await_level cluster
mkdir home
for option in subdir=/home root_squash; do
    expect_fail raftfs -o "conf=$T/cluster/client.conf,$option" home -- "COMING FROM NFS"
done

recipe raftfs.7 subdir-prepare | localize | sh -e || fail "the recipe"
recipe raftfs.7 subdir-fstab | localize >fstab
mounts="$T/home"
read -r source point _ options _ <fstab # mount(8) would look for an installed raftfs
mount_with "$point" -o "$options" "$source" || fail "mount"
install -d -o 1234 private/kv/home/ann && echo secret >private/kv/other || fail "write"
mount -T fstab "$T/home" && is_mounted "$T/home" || fail "bind"

as_ann sh -c 'echo old >home/ann/file && sync home/ann' && ctl snapshot take before >/dev/null &&
    as_ann sh -c 'echo new >home/ann/file' || fail "write"
same "$(as_ann cat home/ann/.snap/before/file)" old "the file in the snapshot"
as_ann df home >/dev/null || fail "df"
for path in private/kv/other home/../other home/jobs home/.raftfs home/.snap/before/../../../other; do
    ! as_ann ls $path >/dev/null 2>&1 || fail "a user reaches $path"
done
expect_restart
raftfs --restart "$point" >/dev/null || fail "restart"
same "$(as_ann cat home/ann/file)" new "the file after a restart"
unmount "$T/home" && unmount "$point" || fail "unmount"
