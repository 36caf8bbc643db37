#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/store
# `raftfsctl rescue` makes a cluster of one killed node of each release, with all that this node had. The short form takes
# one node of each release.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
if [ $# = 0 ]; then
    for release in $(frozen_releases); do
        RAFTFS_SEED=$((RAFTFS_SEED + 1))
        printf '%s\n' "$release 1" "$release 2" "$release 3" | all_or_one
    done >runs
    run_each 4 <runs
    exit
fi

thaw "$1"
raftfsctl rescue --give-up "$(seq -f n%g 3 | grep -vx "n$2" | paste -sd ,)" "$T/cluster/n$2" "$T/rescued" >rescue.log 2>&1 || fail "rescue"
raftfsd -c "$T/rescued/n$2.conf" >"n$2.log" 2>&1 &
kill_at_end $!
mount_with mnt -o conf="$T/rescued/client.conf" || fail "mount"
has_early_files mnt
[ "$2" = 3 ] || has_late_files mnt
wait_for 60 raftfsctl -c rescued/admin.conf check || fail "check: $(raftfsctl -c rescued/admin.conf check 2>&1)"
