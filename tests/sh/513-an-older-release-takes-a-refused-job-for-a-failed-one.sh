#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# With a node and a mount of 0.6.0, a new mount still reports the typo of a first run, and both mounts can correct it.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_release bffc5595
PATH=$released
cluster_start 1
await_level cluster
cluster_mount "$T/old" || fail "mount"
PATH=$present
cluster_mount "$T/new" || fail "mount"
echo word >old/in
for mount in old new; do
    word_count @cuont >new/jobs/$mount.job
    wait_says new/jobs/$mount 'failed .*@cuont'
    wait_says old/jobs/$mount failed
    grep -q @cuont old/jobs/$mount/error || fail "the old mount has no reason"
    word_count @count >$mount/jobs/$mount.job
    wait_says $mount/jobs/$mount 'done'
done
unmount "$T/old" && unmount "$T/new" || fail "unmount"
