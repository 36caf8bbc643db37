#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Once mounted, neither raftfs nor its private store is in the session of its caller.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
daemons=$(pgrep -f -- "$T/store")
same "$(echo "$daemons" | wc -l)" 2 "daemons"
for pid in $daemons; do
    [ "$(ps -o sid= "$pid")" != "$(ps -o sid= $$)" ] || fail "$(ps -o comm= "$pid") is in the caller's session"
done
unmount "$T/mnt" || fail "unmount"
