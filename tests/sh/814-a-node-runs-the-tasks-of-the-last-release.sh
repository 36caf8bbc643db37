#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task
# Going back from a held upgrade replaces raftfs-task under nodes that still run. Their jobs must go on working.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_last_release
PATH=$released
cluster_start 1
await_level cluster
PATH=$present
ctl upgrade hold >/dev/null || fail "upgrade hold"
node_end 1
mkdir installed && cp "$bin/raftfsd" "$release_bin/mr/raftfs-task" installed || fail "install"
PATH=$T/installed:$present
node_start 1
cluster_mount mnt || fail "mount"

seq 300000 | tee numbers >mnt/numbers
printf '%s\n' 'input: /numbers' 'reduce: @sort -n' 'tries: 1' | job_run sort
cat mnt/jobs/sort/out/part-* | cmp - numbers || fail "the result"
