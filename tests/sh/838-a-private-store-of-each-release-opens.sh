#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node fs/fuse
# A private store of each release, built from git, opens with all its files after an unmount and after a kill.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
. "$top/tests/lib/backup_mount.sh"
if [ $# = 0 ]; then
    releases_from 1 | sed 's/.*/& unmounted\n& killed/' >runs
    run_each 2 <runs
    exit
fi

has_ended() { ! pgrep -f -- "$T/store"; }
need_release "$1"
release=$1 expected=.
PATH=$released
RAFTFS_WRITEBACK='' embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/tree && fill_tree mnt/tree && head -c 20M /dev/urandom >mnt/tree/flushed && find mnt/tree -type f -exec sync {} + &&
    describe_tree mnt/tree >tree || fail "write"
[ "$2" = unmounted ] || pgrep -f -- "$T/store" | xargs kill -KILL
unmount "$T/mnt" && wait_for 60 has_ended || fail "unmount"

PATH=$present
embedded_mount "$T/mnt" || fail "mount after the upgrade"
matches mnt/tree tree
raftfsctl -c store/admin.conf snapshot take now >/dev/null && rm -r mnt/tree || fail "a snapshot"
matches mnt/.snap/now/tree tree
raftfsctl -c store/admin.conf check >check.log 2>&1 || fail "check"
