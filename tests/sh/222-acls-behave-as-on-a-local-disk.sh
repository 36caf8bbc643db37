#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/acl
# Random ACLs, modes and callers get the same results on a mount, a write-back mount and a guest as on a local disk.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v python3 >/dev/null && command -v setfacl >/dev/null || skip "no python3 or setfacl"
mkdir probe && setfacl -m u:4001:r probe 2>/dev/null || skip "no ACLs in TMPDIR"
cluster_start 1
await_level cluster
cluster_mount "$T/a" && cluster_mount "$T/b" -o writeback || fail "mount"
ctl cert add guest --subtree / --privileged >/dev/null && guest_mount guest || fail "mount a guest"
seed=$RAFTFS_SEED

compare() { # DIRECTORY STEPS MOUNT...
    directory=$1 steps=$2
    shift 2
    mkdir "$directory" "$1/$directory" || fail "mkdir"
    # shellcheck disable=SC2046
    python3 "$top/tests/lib/acl_compare.py" "$seed" "$steps" "$directory" $(printf "%s/$directory " "$@") ||
        fail "it differs from the disk"
}
say "all three, taking turns"
compare shared "$(by_tier 120 3000)" a b guest
say "the write-back mount alone, so that its changes stay in the log"
compare alone "$(by_tier 200 3000)" b
same "$(cd a && getfacl -Rn alone | sort)" "$(getfacl -Rn alone | sort)" "what another mount then sees"
