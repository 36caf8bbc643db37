#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup fs/fuse
# Each release that has backups writes a chain, and the present program shows the same files as that release's mount.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"

for release in $(releases_from 5); do
    say "$release"
    need_release $release
    PATH=$released
    RAFTFS_WRITEBACK='' new_store_mount $release || fail "mount"
    mkdir backups && fill_tree m || fail "write"
    wait_for 60 raftfsctl -c store/admin.conf backup backups || fail "the full backup"
    cp m/a/large m/clone && echo more >>m/hard && rm m/a/none || fail "change"
    [ "$its_level" -lt 7 ] || wait_for 60 setfacl -m u:12:r m/hard || fail "setfacl"
    back_up_store | grep -q '\.part$' || fail "an incremental backup"
    PATH=$present
    backup_mount old backups || fail "mount the backup"
    same_tree m old "the files of $release"
    unmount old && unmount m && rm -r backups || fail "unmount"
done
