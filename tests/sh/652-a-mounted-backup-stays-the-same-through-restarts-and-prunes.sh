#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup fs/fuse
# Newer backups, restarts and a prune never change what a mount shows. It works on a read-only disk.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"

embedded_mount m || fail "mount"
await_level store
head -c 4000000 /dev/urandom >data && cp data m/data && echo first >m/day || fail "write"
back_up_store >/dev/null
backup_mount old backups || fail "mount the backup"
echo second >m/day && back_up_store --full >/dev/null || fail "a newer backup"

say "a restart and a crash keep the backup and its open files"
exec 7<old/day
expect_restart
raftfs --restart old >/dev/null || fail "restart"
expect_restart
kill -KILL "$(server_pid old)"
same "$(cat <&7)" first "an open file"
exec 7<&-
same "$(cat old/day)" first "a file"

say "after a prune it serves on, and refuses a restart"
raftfsctl backup prune --keep 1 backups >/dev/null || fail "prune"
expect_fail raftfs --restart old -- "the mounted backup is no longer in"
cmp data old/data || fail "read a pruned backup"

say "a crash then ends the mount"
for _ in 1 2 3 4; do expect_restart; done
kill -KILL "$(server_pid old)"
wait_for 60 grep -q "giving up" backup-mounts.log || fail "it goes on"
! cat old/day 2>/dev/null || fail "it serves another backup"

say "backups on a read-only disk, which is a mounted backup itself"
cp -r backups m/inner && echo third >m/day && back_up_store >/dev/null && unmount m || fail "store the backups"
backup_mount outer backups && backup_mount inner outer/inner || fail "mount"
same "$(cat outer/day inner/day | xargs)" "third second" "the two backups"
cmp data inner/data && unmount inner || fail "read the inner one"
