#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A part of a cluster is back before the rest. Services, and systemd itself for a bind mount, would hang on that part.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
await_level cluster
await_shards
mkdir mnt
cluster_mount "$T/mnt" && unmount "$T/mnt" || fail "the first mount"
{ ctl balance manual && ctl group create --gid 9 --members n3 && ctl group join 9; } >group.log 2>&1 || fail "a group on n3"
node_end 3

set -- mount.fuse3 "$T/cluster/client.conf" "$T/mnt" -o rw,nosuid,nodev -t fuse.raftfs
env -u INVOCATION_ID "$@" && unmount "$T/mnt" || fail "a mount by hand needs that group"

INVOCATION_ID=1 "$@" 2>mount.log &
attempt=$!
kill_at_end $attempt
wait_for 30 grep -q waiting mount.log && ! is_mounted "$T/mnt" || fail "it does not wait"
node_start 3
wait $attempt && [ -d mnt/jobs ] || fail "the mount"
unmount "$T/mnt" || fail "unmount"
