#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# Two clusters are saved into one directory. The newer backups of one do not displace the last ones of the other.
# Nor does a restore prefer the empty backups of its own cluster.
. "$(dirname "$0")/lib.sh"
save_twice() {
    cluster_start 1
    ctl put 9:key "$1" || fail "put"
    ctl backup --full b >/dev/null && ctl backup --full b >/dev/null || fail "backup"
    node_end 1
    mv cluster "$1"
}
save_twice first
save_twice second
newest=$(raftfsctl backup list --json b | jq -c '[.[1].name, .[3].name]')
raftfsctl backup prune --keep 1 b >/dev/null || fail "prune"
same "$(raftfsctl backup list --json b | jq -c 'map(.name)')" "$newest" "what is left"

say "the timer fires in a rebuilt cluster before the restore"
cluster_start 1
ctl backup b >/dev/null && ctl backup b >/dev/null && raftfsctl backup prune --keep 1 b || fail "backup"
ctl restore b >said 2>&1 || fail "restore: $(cat said)"
same "$(ctl get 9:key)" second "what was restored"
grep -q "several clusters" said || fail "restore does not warn"
same "$(raftfsctl backup list b 2>&1 >/dev/null | grep -c 'cluster [0-9a-f]')" 3 "clusters in the list"
