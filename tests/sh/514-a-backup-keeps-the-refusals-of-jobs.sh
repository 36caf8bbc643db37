#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# After a restore, `wait` does not pass off an earlier result as that of a spec with a typo.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
await_level store
echo word >mnt/in
word_count @count >mnt/jobs/again.job
wait_says mnt/jobs/again 'done'
for job in again first; do word_count @cuont >mnt/jobs/$job.job; done
wait_says mnt/jobs/first failed
sync mnt && raftfsctl -c store/admin.conf backup backups && unmount "$T/mnt" || fail "backup"

cluster_start 1
await_level cluster
ctl restore backups && cluster_mount "$T/restored" || fail "restore"
wait_says restored/jobs/again 'refused .*@cuont'
wait_says restored/jobs/first 'failed .*@cuont'
unmount "$T/restored" || fail "unmount"
