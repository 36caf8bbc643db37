#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# Without a cluster, raftfsctl prints the command for the user's private store. That works, or says that it is not mounted.
. "$(dirname "$0")/lib.sh"
[ ! -r /srv/raftfs/ca.crt ] || skip "this machine belongs to a cluster"
unset RAFTFS_CONF
export XDG_DATA_HOME="$T/ann's data"
advice() { raftfsctl "$@" 2>&1 | sed -n 's/^raftfsctl: for your private store, run: //p'; }
follow_advice() { sh -c "$(advice "$@")"; }
same "$(advice health)" "" "the advice without a store"

say "mounted"
mount_with m || fail "mount"
expect_fail raftfsctl health -- "which cluster?"
follow_advice health --wait=60s >health.log 2>waiting.log && says_well health.log || fail "health"
! grep "not mounted" health.log waiting.log || fail "it is mounted"
follow_advice snapshot take first && [ -d m/.snap/first ] || fail "an administrator's command"

say "unmounted"
unmount m && wait_for 60 flock -n "$XDG_DATA_HOME/raftfs" true || fail "unmount"
expect_fail follow_advice --timeout 1 health -- "not mounted"
expect_fail follow_advice --timeout 1 snapshot list -- "not mounted"
