#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# The feature level rises without a first member that has never run, also for a mount that came before.
# A job that is submitted meanwhile already has the rules of that level.
. "$(dirname "$0")/lib.sh"

raftfsctl init cluster --nodes 3 --groups 0 --port "$(free_port 3)" >init.log || fail "init"
node_start 1
node_start 2
leader >/dev/null
cluster_mount mnt || fail "mount"
echo text >mnt/file || fail "write"
printf '%s\n' 'input: /file' 'tries: 1' "map: test ! -e $T/init.log" >mnt/jobs/early.job || fail "submit"
ctl snapshot take first >snapshot.log && ctl backup backups >backup.log || fail "a snapshot and a backup"
has_newest_level() { ctl status --json | jq -e ".level == $(raftfsd --version | sed 's/.*-\([0-9]*\))$/\1/')"; }
wait_for 60 has_newest_level || fail "the level does not rise: $(ctl status)"
! ctl health | grep upgrade || fail "health asks for an upgrade"
timeout 100 cat mnt/jobs/early/wait | grep ^done || fail "the first job sees the node's files: $(cat mnt/jobs/early/error)"

node_start 3
await_level cluster
