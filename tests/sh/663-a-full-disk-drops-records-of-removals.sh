#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/activity
# A node with a nearly full disk still removes files. It drops their records, says so, and records again later.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/activity.sh"
tmpfs_mount "$T/cluster" 1g
cluster_start 1
await_level cluster
cluster_mount "$T/mnt" || fail "mount"
touch mnt/a mnt/b && sync mnt || fail "make files"

mount -o "remount,size=$(($(df -m --output=used cluster | tail -n 1) + 40))m" "$T/cluster" || fail "shrink the disk"
rm mnt/a || fail "rm on a full disk"
has_dropped() { ctl removed --json /a | jq -en 'input | .dropped > 0 and .records == []'; }
wait_for 60 has_dropped || fail "no record was dropped: $(ctl removed /a 2>&1)"

mount -o remount,size=1g "$T/cluster" || fail "grow the disk"
rm mnt/b || fail "rm"
expect_record /b true
expect_fail ctl removed /a -- "dropped for a full or failing disk"
