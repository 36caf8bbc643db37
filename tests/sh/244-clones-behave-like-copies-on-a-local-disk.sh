#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data cluster/kv
# Random writes, truncations, holes and copy_file_range(2) through two mounts, one of them with write-back, leave the
# same files as on a local disk (lib/clones.py).
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=2
cluster_start 1
writeback_mount a && cluster_mount b && mkdir local a/d || fail "mount"
"$python" "$top/tests/lib/clones.py" "$RAFTFS_SEED" "$(by_tier 60 1500)" local a/d b/d || fail "the files differ"
for m in b a; do unmount "$T/$m" || fail "unmount"; done
