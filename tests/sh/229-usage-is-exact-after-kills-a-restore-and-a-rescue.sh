#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/quota cluster/backup
# The usage of a quota equals its tree after mounts were killed at work and while they counted, in a cluster that is
# restored from a backup, and in one that is rescued.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
. "$top/tests/lib/quota.sh"
groups=2
cluster_start 1
cluster_mount b || fail "mount b"
mkdir b/tree

for round in $(seq "$(by_tier 1 30)"); do
    say "round $round: killed at work, then while it counts"
    writeback_mount a && limit a/tree bytes 1G && history crash "a/tree/$round" "$server" || fail "operations"
    forget_mount a
    cluster_mount "$T/a" -o max_crashes=1 && holder=$(mount_pid "$T/a") && server=$(server_of "$holder") || fail "mount a"
    becomes_exact b /tree # the new mount reclaims what the killed one had removed
    setfattr -x raftfs.quota.bytes a/tree && limit a/tree bytes 1G && kill_at_random "$round" 0.05
    forget_mount a
done
becomes_exact b /tree
usage=$(listed b /tree)

serve() { # NAME: starts the one node of the cluster in that directory
    raftfsd -c "$T/$1/n1.conf" >"$1.log" 2>&1 &
    kill_at_end $!
    wait_for 20 raftfsctl -c "$T/$1/admin.conf" status || fail "$1 does not serve"
}
has_same_usage() { # NAME
    mount_with "$T/$1.mnt" -o conf="$T/$1/client.conf" || fail "mount $1"
    becomes_exact "$1.mnt" /tree
    same "$(listed "$1.mnt" /tree)" "$usage" "the quota in $1"
}

say "a restore"
ctl backup "$T/backup" >/dev/null || fail "backup"
raftfsctl init "$T/restored" --nodes 1 --port "$(free_port)" >/dev/null || fail "init"
serve restored
raftfsctl -c "$T/restored/admin.conf" restore "$T/backup" >/dev/null || fail "restore"
has_same_usage restored

say "a rescue of a node that has lost the usage rows of a shard"
shard=$(($(stat -c %i b/tree) >> 53))
unmount "$T/b" || fail "unmount"
ctl scan "$shard:Q" | cut -d ' ' -f 1 >rows && [ -s rows ] || fail "no usage row"
while read -r key; do ctl del "$key" || fail "del"; done <rows
node_kill 1
raftfsctl rescue "$T/cluster/n1" "$T/rescued" >/dev/null || fail "rescue"
serve rescued
has_same_usage rescued
