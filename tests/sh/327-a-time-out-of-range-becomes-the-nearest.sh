#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/file
# Times before 1677 and after 2262 cannot be kept: as on other filesystems the nearest one is.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
touch -d 2400-01-01 mnt/late && touch -d 1500-01-01 mnt/early && touch -d 2200-02-02 mnt/kept || fail "touch"
day() { TZ=UTC stat -c %y "mnt/$1" | cut -d ' ' -f 1; }
same "$(day late) $(day early) $(day kept)" "2262-04-11 1677-09-21 2200-02-02" "the days"
unmount "$T/mnt" || fail "unmount"
