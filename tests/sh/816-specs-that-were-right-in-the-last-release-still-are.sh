#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/spec mr/table mr/task
# Jobs give the same now as on the last release, except where lib/released_specs.py gives a reason.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_last_release
PATH=$released
mount_with "$T/released" -o data="$T/released.store" || fail "mount the release"
await_level released.store
PATH=$present
embedded_mount "$T/mnt" || fail "mount"
await_level store
python3 "$top/tests/lib/released_specs.py" "$RAFTFS_SEED" "$(by_tier 16 500)" released mnt || fail "the specs above"
