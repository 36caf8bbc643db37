#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/spec mr/table mr/task
# Jobs give the same on 8a6a4542, 0.4.0, 0.5.0 and now, except where lib/released_specs.py gives a reason.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
for release in 8a6a4542 5368616e 6b41d847; do
    need_release $release
    PATH=$released
    mount_with "$T/$release" -o data="$T/$release.store" || fail "mount $release"
    PATH=$present
done
embedded_mount "$T/mnt" || fail "mount"
await_key 8a6a4542 'header: yes'
await_key 5368616e 'feed: files'
await_key 6b41d847 'each: file'
await_key mnt 'each: file'
python3 "$top/tests/lib/released_specs.py" "$RAFTFS_SEED" "$(by_tier 16 500)" 8a6a4542 5368616e 6b41d847 mnt ||
    fail "the specs above"
