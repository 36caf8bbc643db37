#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Once mounted, neither raftfs nor its private store is in the session of its caller.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
daemons=$(mount_pid "$T/mnt" && server_pid "$T/mnt" && pgrep -f -- "raftfsd -c $T/store") || fail "a daemon is missing"
for pid in $daemons; do
    [ "$(ps -o sid= "$pid")" != "$(ps -o sid= $$)" ] || fail "$(ps -o comm= "$pid") is in the caller's session"
done
unmount "$T/mnt" || fail "unmount"
