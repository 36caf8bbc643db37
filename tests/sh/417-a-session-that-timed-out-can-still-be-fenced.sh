#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/node cluster/survey
# An administrator comes after the sessions of hung mounts have timed out, finds them, and fences them.
. "$(dirname "$0")/lib.sh"
need_fuse
unset RAFTFS_GUESTS # guests have no session
cluster_start 1
await_level cluster
timed_out() { ctl session list --timed-out --json | jq -r --arg dir ":$T/$1" '.[] | select(.name | contains($dir)) | .session'; }
all_timed_out() { [ "$(timed_out "" | wc -l)" = 3 ]; }
is_live() { ctl session list | grep -qF ":$T/$1"; }

servers=
for mount in by-id by-name back; do
    cluster_mount "$T/$mount" || fail "mount"
    servers="$servers $(server_pid "$T/$mount")"
done
# shellcheck disable=SC2086 # several processes
signal() { kill "-$1" $servers; }
signal STOP
wait_for 120 all_timed_out || fail "not listed: $(ctl session list --timed-out)"
! is_live by-id || fail "it is listed as live"

say "by its id or its name"
id=$(timed_out by-id)
ctl session list --timed-out | grep -q "^$id  *20.*Z raftfs .*/by-id\$" || fail "$(ctl session list --timed-out)"
expect_fail raftfsctl -c "$T/cluster/client.conf" session evict "$id" -- "session evict: "
ctl session evict "$id" | grep -q "^fenced session $id " || fail "evict by id"
ctl session evict "$(hostname):$T/by-name" >/dev/null || fail "evict by name"
same "$(timed_out "")" "$(timed_out back)" "the sessions that are left"
ctl check >/dev/null || fail "check"

say "a fence that comes too late says so"
signal CONT
wait_for 60 is_live back || fail "no new session"
expect_fail ctl session evict "$(timed_out back)" -- "is back with a new session"
touch back/file || fail "a time-out has fenced a mount"

say "the others refuse changes"
for mount in by-id by-name; do
    expect_fail mkdir $mount/new -- "Input/output error"
done
