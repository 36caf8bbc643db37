#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl fs/core
# An eviction fences one mount, and only if that is asked for. For a node's guests the command says what to do instead.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
cluster_start 1
await_level cluster
for kind in plain guest; do mount_kind $kind; done
name=$(hostname):$T/plain

say "--continue only ends the session"
expect_fail ctl session list --continue -- "is for session evict"
ctl session evict --continue "$name" >said 2>warned && [ ! -s warned ] || fail "evict: $(cat warned)"
! grep -q "fenced\|refuses" said || fail "it claims a fence: $(cat said)"
mkdir plain/continued || fail "the mount is fenced"

say "a node's session for guests is not fenced, and the command says so"
mkdir guest/before || fail "mkdir"
ctl session evict "raftfsd guests on node 1" >said 2>warned || fail "evict: $(cat warned)"
grep -q "only mounts are fenced.*cert revoke" warned && ! grep -q "fenced\|refuses" said || fail "$(cat said warned)"
wait_for 60 mkdir guest/after || fail "the guest is fenced"

say "the others go on beside a fenced mount"
head -c 1M /dev/zero >guest/file || fail "write"
ctl session evict "$name" >/dev/null || fail "evict"
expect_fail mkdir plain/fenced -- "Input/output error"
rm guest/file && flock guest/after true || fail "the others"

say "a new mount in its place is not fenced"
unmount "$T/plain" || fail "unmount"
mount_kind plain
mkdir plain/anew || fail "the new mount is fenced"
is_forgotten() { ! ctl health | grep "was evicted"; } # once the old mount has closed its session
wait_for 30 is_forgotten || fail "health reports it"
