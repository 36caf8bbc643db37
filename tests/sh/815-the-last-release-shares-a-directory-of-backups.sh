#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# The raftfsctl of the last release and the present one take turns in a directory: neither is disturbed by the other's files.
. "$(dirname "$0")/lib.sh"
need_last_release
PATH=$released
new_ctl() { "$bin/cluster/ctl/raftfsctl" -c "$T/cluster/admin.conf" "$@"; }
silently() { "$@" >out 2>errors && [ ! -s errors ] || fail "$*: $(cat errors)"; }
cluster_start 1
await_level cluster
silently ctl snapshot schedule daily=3
silently new_ctl backup b
silently new_ctl backup --full b
silently new_ctl backup --verify-every 7d b
silently ctl put 9:key value
silently ctl backup b
silently new_ctl backup --verify-every 7d b
silently ctl backup verify b
silently ctl backup prune --keep 1 b
silently new_ctl backup verify b
same "$(ctl backup list b | wc -l)" 4 "backups"

for program in ctl new_ctl; do
    node_end 1
    rm -r cluster
    cluster_start 1
    $program restore b >restore.log 2>&1 || fail "restore by $program"
    same "$(ctl get 9:key)" value "the key"
done
same "$(ctl snapshot schedule)" daily=3 "the schedule"
