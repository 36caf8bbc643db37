#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# The feature level rises without a first member that has never run, also for a mount that came before.
. "$(dirname "$0")/lib.sh"
command -v setfacl >/dev/null || skip "no setfacl"

raftfsctl init cluster --nodes 3 --groups 0 --port "$(free_port 3)" >init.log || fail "init"
node_start 1
node_start 2
leader >/dev/null
cluster_mount mnt || fail "mount"
echo text >mnt/file || fail "write"
# On a slow machine the level has risen already.
for command in "snapshot take early" "backup early"; do
    # shellcheck disable=SC2086
    ctl $command >said 2>&1 || ! grep upgrade said || grep -q "new cluster" said ||
        fail "$command blames only older programs"
done
wait_for 60 ctl snapshot take first || fail "snapshot: $(ctl snapshot take first 2>&1)"
ctl backup backups >backup.log || fail "backup"
wait_for 20 setfacl -m u:1234:r mnt/file || fail "no ACLs"
! ctl health | grep upgrade || fail "health asks for an upgrade"

node_start 3
await_level cluster
