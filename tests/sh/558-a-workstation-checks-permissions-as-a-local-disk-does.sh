#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/acl
# With random owners, modes and ACLs, a workstation's users get what a local disk gives them, and root what it gives nobody.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v python3 >/dev/null && command -v setfacl >/dev/null || skip "no python3 or setfacl"
mkdir probe && setfacl -m u:4001:r probe 2>/dev/null || skip "no ACLs in TMPDIR"
cluster_start 1
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home disk || fail "mount"
ctl cert add desk --subtree /home --uids 4001-4003 >/dev/null && guest_mount desk || fail "mount a workstation"
python3 "$top/tests/lib/workstation_compare.py" "$RAFTFS_SEED" "$(by_tier 1000 10000)" disk kv/home desk ||
    fail "it differs from the disk"
