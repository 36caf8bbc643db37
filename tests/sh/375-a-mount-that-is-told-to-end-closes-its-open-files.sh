#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# No RELEASE comes for what is open when raftfs is told to end. It closes these files itself, and then its session:
# other mounts wait neither for its locks nor for its answers about removed files.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
cluster_mount "$T/other" || fail "mount other"
mkdir mnt
mounts="$mounts $T/mnt"
raftfs -f -o conf="$T/cluster/client.conf" "$T/mnt" 2>mnt.log &
daemon=$!
wait_for 20 is_mounted "$T/mnt" || fail "mount"
exec 3>mnt/f 4<mnt/f 5<mnt/.raftfs/version
flock 4 || fail "flock"
echo text >&3
kill -TERM $daemon
wait $daemon || fail "raftfs ended with status $?"
exec 3>&- 4<&- 5<&-
same "$(cat other/f)" text "what was written"
# raftfs waits only a second for the answer. A session that it has not closed lasts for 30.
is_closed() { ctl session list >listed && ! grep -q "$T/mnt" listed; }
wait_for 10 is_closed || fail "its session stays: $(cat listed)"
flock -n other/f true || fail "its lock stays"
unmount "$T/other" || fail "unmount"
