#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# Two clusters are saved into one directory. The newer backups of one do not displace the last ones of the other.
. "$(dirname "$0")/lib.sh"
save_twice() {
    cluster_start 1
    ctl backup --full b >/dev/null && ctl backup --full b >/dev/null || fail "backup"
    node_end 1
    mv cluster "$1"
}
save_twice first
save_twice second
newest=$(raftfsctl backup list --json b | jq -c '[.[1].name, .[3].name]')
raftfsctl backup prune --keep 1 b >/dev/null || fail "prune"
same "$(raftfsctl backup list --json b | jq -c 'map(.name)')" "$newest" "what is left"
