#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# The serving process is killed again and again under appends, renames and contended locks. Nothing synced is lost,
# nothing happens twice, each loss is reported, and nothing hangs. RAFTFS_KINDS and RAFTFS_RESTARTS choose the mounts
# and the count.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
groups=2
cluster_start 1
await_level cluster
await_shards
mount_kind second
for kind in ${RAFTFS_KINDS:-plain writeback guest private}; do
    if [ "$kind" = plain ]; then count=$(by_tier 4 1000); else count=$(by_tier 1 100); fi
    under_load crash "${RAFTFS_RESTARTS:-$count}" "$kind"
done
