#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/spec mr/table mr/task
# Jobs give the same now as on the releases that have tables, except where lib/released_specs.py gives a reason.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
set --
for release in $(releases_from 6); do
    need_release "$release"
    PATH=$released
    mount_with "$T/$release" -o data="$T/$release.store" || fail "mount $release"
    PATH=$present
    case $its_level in
    6) await_key "$release" 'header: yes' ;;
    7) await_key "$release" 'feed: files' ;;
    *) await_key "$release" 'each: file' ;;
    esac
    set -- "$@" "$release"
done
embedded_mount "$T/mnt" || fail "mount"
await_level store
await_key mnt 'each: file'
python3 "$top/tests/lib/released_specs.py" "$RAFTFS_SEED" "$(by_tier 16 500)" "$@" mnt || fail "the specs above"
