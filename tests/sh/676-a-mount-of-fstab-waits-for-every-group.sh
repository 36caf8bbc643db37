#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A part of a cluster is back before the rest. Services, and systemd itself for a bind mount, would hang on that part.
. "$(dirname "$0")/lib.sh"
need_fuse
own=$(findmnt -fn -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)
unit=$own/${T##*/}.mount
[ -w "$own/cgroup.procs" ] && mkdir "$unit" && rmdir "$unit" || skip "cannot create a control group"
cluster_start 3
await_level cluster
await_shards
mkdir mnt
cluster_mount "$T/mnt" && unmount "$T/mnt" || fail "the first mount"
{ ctl balance manual && ctl group create --gid 9 --members n3 && ctl group join 9; } >group.log 2>&1 || fail "a group on n3"
node_end 3

set -- mount.fuse3 "$T/cluster/client.conf" "$T/mnt" -o rw,nosuid,nodev -t fuse.raftfs
# A shell may have inherited this variable from the service that started it.
INVOCATION_ID=1 "$@" && unmount "$T/mnt" || fail "a mount by hand needs that group"

trap '(cleanup); status=$?; wait_for 30 rmdir "$unit"; exit $status' EXIT
mkdir "$unit" || fail "a control group"
sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$unit" "$@" 2>mount.log &
attempt=$!
kill_at_end $attempt
wait_for 30 grep -q waiting mount.log && ! is_mounted "$T/mnt" || fail "it does not wait"
node_start 3
wait $attempt && [ -d mnt/jobs ] || fail "the mount"
unmount "$T/mnt" || fail "unmount"
