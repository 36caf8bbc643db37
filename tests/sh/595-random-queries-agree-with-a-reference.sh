#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/table mr/spec
# The same query gives the same rows as CSV, TSV and JSON Lines, in any number of stages and at any split size
# (lib/random_queries.py).
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
seed=$RAFTFS_SEED
queries() { python3 "$top/tests/lib/random_queries.py" "$@"; }

embedded_mount "$T/mnt" || fail "mount"
queries "$T/mnt" "$seed" "$(by_tier 10 300)" || fail "a job differs from the reference"
queries "$T/local" "$seed" "$(by_tier 25 1000)" "$bin/mr/local/raftfs-run" || fail "raftfs-run differs from the reference"
