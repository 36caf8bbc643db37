#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# Clones stay shared: in backups of both kinds, and after a shard move, a restore,
# a rescue and init --from. Damage to a shared block is listed for every file that has it.
. "$(dirname "$0")/lib.sh"
need_fuse
bytes=$((4 * 1024 * 1024))
clones=8
stop() { unmount m && node_end 1 || fail "stop"; }
start() { nodes_start 1 && await_level cluster && cluster_mount m || fail "start"; }
new_cluster() { stop && rm -r cluster && cluster_start 1; }
# A backup has each body once, so its size shows what the cluster shares.
is_shared() { # WHEN
    rm -rf probe && ctl backup --json probe >probe.json || fail "backup $1"
    jq -e ".bytes < 2 * $bytes" probe.json >/dev/null || fail "clones are not shared $1: $(cat probe.json)"
    for i in $(seq $clones); do cmp data "m/d/$i" || fail "clone $i $1"; done
}

groups=2
cluster_start 1
await_level cluster
await_shards
cluster_mount m || fail "mount"
head -c $bytes /dev/urandom >data && mkdir m/d && cp data m/d/source && sync m/d/source || fail "write"
ctl backup backups >/dev/null || fail "backup"

say "clones of what the base has add only their first blocks"
for i in $(seq $clones); do cp m/d/source "m/d/$i" || fail "clone"; done
sync m/d/* && ctl snapshot take cloned >/dev/null || fail "snapshot"
ctl backup --json backups | jq -e ".since != null and .bytes < $bytes / 2" >/dev/null || fail "an incremental backup"

say "during a backup their source is removed, and their shards move"
# The pipe stops the backup at these keys, before it comes to the files.
for i in 1 2; do head -c 1000000 /dev/urandom | ctl put "0:~$i" - || fail "put"; done
ctl backup - 2>held.log | { dd bs=1000 count=1 2>/dev/null && wait_for 200 [ -e go ] && cat; } >held.full &
held=$!
wait_for 30 [ -s held.full ] || fail "the backup does not begin"
rm m/d/source && ctl del '0:~1' && ctl del '0:~2' && ctl group leave 2 >/dev/null
changed=$?
: >go && wait $held
same $changed 0 "the status of the changes"
[ "$(wc -c <held.full)" -lt $((2 * bytes)) ] || fail "it has the clones in full"
is_shared "after a move"
ctl backup --snapshot cloned --json of-snapshot | jq -e ".bytes < 2 * $bytes" >/dev/null || fail "a snapshot's backup"
ctl backup backups >/dev/null && raftfsctl backup verify backups >/dev/null || fail "the last backup"

say "a restore of that backup"
groups=
new_cluster
ctl restore - <held.full >/dev/null && cluster_mount m && cmp data m/d/source || fail "restore: $(cat held.log)"
is_shared "after a restore from a pipe"

say "a restore of the chain"
new_cluster
ctl restore backups >/dev/null && cluster_mount m || fail "restore"
is_shared "after a restore"

say "a rescue"
stop
mv cluster lost && raftfsctl rescue "$T/lost/n1" "$T/cluster" >/dev/null || fail "rescue"
start
is_shared "after a rescue"

say "a damaged backup of the snapshot"
new_cluster
file=$(echo of-snapshot/*.full)
for at in 1 2 3; do dd if=/dev/zero of="$file" bs=4k seek=$((at * 400)) count=1 conv=notrunc 2>/dev/null; done
! ctl restore --skip-damaged of-snapshot >listed 2>errors || fail "the damage is not reported"
cluster_mount m || fail "mount: $(cat errors)"
for name in m/d/*; do
    [ -e "$name" ] || continue
    cmp -s data "$name" || grep -q "${name#m}	" listed || fail "$name differs and is not listed: $(cat listed)"
    ! cmp -s checked "$name" || continue # listing millions of differences takes seconds
    cmp -l data "$name" | awk '$3 != 0 { exit 1 }' || fail "$name has wrong bytes"
    cp "$name" checked || fail "copy $name"
done

say "init --from"
stop
rm -r cluster
embedded_mount m && await_level store && mkdir m/d && cp data m/d/source && sync m/d/source || fail "a private store"
for i in $(seq $clones); do cp m/d/source "m/d/$i" || fail "clone"; done
unmount m && wait_for 20 flock -n store true || fail "unmount"
raftfsctl init cluster --nodes 1 --port "$(free_port)" --from store >/dev/null || fail "init --from"
start
is_shared "after init --from"
