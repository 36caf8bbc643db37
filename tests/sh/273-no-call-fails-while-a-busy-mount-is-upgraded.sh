#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# SQLite, git, a file exerciser, appends, renames and locks work on two mounts while one is restarted again and again.
# FSX names the fsx of xfstests, to run that too. RAFTFS_KINDS and RAFTFS_RESTARTS choose the mounts and the count.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
need_git
groups=2
cluster_start 1
await_level cluster
await_shards
mount_kind second
for kind in ${RAFTFS_KINDS:-plain writeback $(by_tier "" "guest private")}; do
    if [ "$kind" = plain ]; then count=$(by_tier 3 200); else count=$(by_tier 1 30); fi
    under_load upgrade "${RAFTFS_RESTARTS:-$count}" "$kind"
done
