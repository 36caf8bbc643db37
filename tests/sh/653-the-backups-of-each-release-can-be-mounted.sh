#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup fs/fuse
# The chain of backups of each release is mounted and restored, with the files that the release's own mount showed.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"
. "$top/tests/lib/frozen.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to read the files of other users"

for release in $(frozen_releases 5); do
    say "$release"
    mkdir "$release" && tar -xf "$top/tests/data/backups/$release.tar.xz" -C "$release" || fail "unpack"
    expected=$release/expected
    backup_mount old "$T/$release/backups" || fail "mount the chain"
    matches old/early early
    unmount old || fail "unmount"
    mkdir "$release/full" && cp "$release"/backups/*.full "$release/full" && backup_mount old "$T/$release/full" ||
        fail "mount the full backup"
    matches old/early first
    unmount old || fail "unmount"

    raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port)" --shards 128 >init.log || fail "init"
    nodes_start 1
    ctl restore "$release/backups" >restore.log 2>&1 && cluster_mount new || fail "restore"
    matches new/early early
    same "$(cat new/jobs/ended/out/part-*)" 600 "the result of a job"
    unmount new && node_kill 1 && rm -r cluster || fail "unmount"
done
