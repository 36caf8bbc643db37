#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey cluster/backup
# health reports a backup that replaces a damaged base, one that runs, and one that was killed.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
cluster_mount m || fail "mount"
ctl health --wait=60 >/dev/null 2>&1 || fail "not well"
head -c 2000000 /dev/urandom >m/large || fail "write"
health_says() { ctl health >health; grep -q "$1" health; }
result() { ctl health --json | jq -r '.findings[] | select(.kind == "backup") | .result'; }

say "a full backup in place of a damaged base is a good one, with a warning"
ctl backup backups >/dev/null || fail "backup"
printf 'other bytes' | dd of="$(ls backups/*.full)" bs=1 seek=1000000 conv=notrunc 2>/dev/null
expect_fail ctl backup backups -- "a full backup was made instead"
health_says "^the last backup succeeded .* ago, with a warning: .*is damaged" || fail "$(cat health)"
same "$(result)" ok "the result"

say "a backup that waits for its reader is running"
mkfifo pipe
exec 3<>pipe
raftfsctl -c "$T/cluster/admin.conf" backup - >pipe &
backup=$!
wait_for 20 health_says "^a backup has been running for" || fail "$(cat health)"
same "$(result)" ok "the result"

say "another one that finds its directory locked does not hide it"
locked_backup() { flock backups/lock raftfsctl -c "$T/cluster/admin.conf" backup backups; }
expect_fail locked_backup -- "is adding or removing"
health_says "^a backup has been running for" || fail "$(cat health)"
same "$(result)" ok "the result"

say "it is killed, and has failed once its session has ended"
kill -KILL $backup
wait $backup
ctl session evict --continue "$(ctl session list | awk '/raftfsctl/ { print $1 }')" >/dev/null || fail "evict"
wait_for 20 health_says "^the last backup was interrupted.*; the last good one was" || fail "$(cat health)"
same "$(result)" failed "the result"
ctl backup backups >/dev/null || fail "backup"
health_says "^the last backup succeeded .* ago$" && ! grep -q "running" health || fail "$(cat health)"

say "one that is locked out while none runs, as by a prune, has failed"
expect_fail locked_backup -- "is adding or removing"
same "$(result)" failed "the result"
