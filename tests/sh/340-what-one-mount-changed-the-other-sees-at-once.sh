#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: quick. Folders: fs/cache
# One mount has looked at files, has them open or stands in their directory; another changes them; the
# first sees the new state at once, in each way of looking. Four pairs play beside each other.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
RAFTFS_REPLAY="sh $0" "$bin/tests/fresh/fresh" a b "${ROUNDS:-250}" 4 >said || fail "$(cat said)"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
