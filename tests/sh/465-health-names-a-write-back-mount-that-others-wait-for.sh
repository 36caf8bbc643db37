#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey fs/writeback
# A write-back mount is stopped while it holds a dirty delegation. status, session list, the metrics and
# health show who is waited for; backups, checks and other directories do not wait. After an eviction
# health reports the possible loss, until that is dismissed. In the long tier, so does a rescued cluster.
groups=0
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
port=$(free_port)
node_end 1
echo "http 127.0.0.1:$port" >>cluster/n1.conf
node_start 1
ctl health --wait >/dev/null 2>&1 || fail "the cluster is not well"
cluster_mount a -o writeback || fail "mount"
cluster_mount b || fail "mount"
holder=$(mount_pid a) || fail "no process of the mount"
mkdir a/d b/other || fail "mkdir"

has() { ctl status --json | jq -e "$1" >/dev/null; }
finds() { ctl health --json | jq -er ".findings[] | select(.kind == \"$1\") | .text" >finding; }
is_logging() { [ "$(sed -n 's/^logged //p' a/.raftfs/writeback)" -gt 20 ]; }
stop_while_dirty() {
    kill -STOP "$(server_of "$holder")"
    has '.delegations.dirty > 0' && return
    kill -CONT "$(server_of "$holder")"
    return 1
}
metric_is_set() { curl -sf "http://127.0.0.1:$port/metrics" | grep -q "^$1 [1-9]"; }

while touch a/d/f && rm a/d/f; do :; done 2>/dev/null &
writer=$!
wait_for 20 is_logging || fail "the mount does not use write-back"
wait_for 20 stop_while_dirty || fail "no dirty delegation"
ctl status | grep -q "$T/a): .* write delegation" || fail "status does not show the holder"
ctl session list | grep -q "$T/a  (.* write delegation" || fail "session list does not"

rescues=$(by_tier false true)
if $rescues; then
    say "the delegation outlasts a restart of the node, and a rescue"
    node_end 1
    raftfsctl rescue "$T/cluster/n1" "$T/new" >/dev/null || fail "rescue"
    raftfsctl dump state "$T/new/n1" | grep -q "^delegation shard=.* dirty " || fail "dump"
    node_start 1
fi

say "a reader waits, and is named"
ls b/d >/dev/null &
reader=$!
wait_for 20 finds delegation-wait || fail "health does not report the wait"
grep -q "$T/a " finding || fail "health does not name the mount: $(cat finding)"
has '.delegations.recalled > 0' || fail "status shows no recall"
wait_for 10 metric_is_set raftfs_delegation_wait_seconds || fail "the metrics show no wait"

say "all else goes on"
echo x >b/other/f || fail "a write elsewhere"
ctl check >/dev/null || fail "check"
ctl backup backup >/dev/null || fail "backup"

say "the eviction ends the wait"
session=$(ctl status --json | jq -er '.delegations.holders[] | select(.waited_ms > 0) | .session')
ctl session evict --continue "$session" >/dev/null || fail "evict"
wait "$reader" || fail "the reader failed"
wait_for 20 finds possible-loss || fail "health reports no loss"
grep -q "$T/a " finding || fail "the report does not name the mount: $(cat finding)"
kill -KILL "$holder"
wait "$writer"
ctl session dismiss >/dev/null || fail "dismiss"
! finds possible-loss || fail "the report is still there"

$rescues || exit 0
say "the rescued cluster revokes the delegation by itself"
unmount b
node_end 1
raftfsd -c "$T/new/n1.conf" >new.log 2>&1 &
kill_at_end $!
ctl() { raftfsctl -c "$T/new/admin.conf" "$@"; }
wait_for 20 finds possible-loss || fail "it reports no loss"
wait_for 20 has '.delegations.held == 0' || fail "one is left"
