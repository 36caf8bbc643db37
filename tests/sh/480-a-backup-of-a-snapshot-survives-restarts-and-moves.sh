#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# raftfsctl backup --snapshot: the backup has the files as they were, although they are overwritten, their shards move
# and all nodes restart while it runs. Backups of snapshots and of the present state build on each other.
. "$(dirname "$0")/lib.sh"
need_fuse
groups=2
size=$(by_tier 1 3)
cluster_start "$size"
await_level cluster
await_shards
cluster_mount m || fail "mount"
take() { sync m/d && ctl snapshot take "$1" >/dev/null && cp -r m/d "$1" || fail "snapshot $1"; }

mkdir m/d && : >m/d/empty && echo small >m/d/small || fail "write"
for i in 1 2 3; do head -c 1500000 /dev/urandom >m/d/$i || fail "write"; done
# Keys of the greatest length, so large that a page of the backup ends with the first.
long_key() { printf '9:%01020d%s' 0 "$1"; }
head -c 1048576 /dev/zero | tr '\0' x >value
for end in 'a\xff' 'b\x00'; do ctl put "$(long_key "$end")" - <value || fail "put"; done
take oldest
rm m/d/3 && ctl put 9:empty '' || fail "change"
take monday
head -c 200000 /dev/urandom | dd of=m/d/1 conv=notrunc 2>/dev/null && cp m/d/2 m/d/clone && rm m/d/small || fail "change"
take tuesday
rm -r m/d && unmount m || fail "remove the files"

# The pipe stops the backup until `go` exists.
held_backup() { # SNAPSHOT FILE
    rm -f go status
    { ctl backup --snapshot "$1" - 2>"$2.log"; echo $? >status; } |
        { dd bs=1000 count=1 2>/dev/null && wait_for 200 [ -e go ] && cat; } >"$2" &
    held=$!
    wait_for 30 [ -s "$2" ] || fail "the backup of $1 does not begin"
    [ ! -e status ] || fail "the backup of $1 has ended already"
}
finish_backup() { : >go && wait $held; }

say "a full backup, while shards move and all nodes restart"
mkdir backups
held_backup monday backups/monday.full
ctl group leave 2 >/dev/null || fail "group leave"
for i in $(seq "$size"); do node_kill "$i"; done
: >go
for i in $(seq "$size"); do node_start "$i"; done
finish_backup
same "$(cat status)" 0 "the status of the backup"

say "incremental ones of both kinds build on it, also when its snapshot is gone"
expect_fail ctl backup --snapshot monday backups -- "monday.full is already a backup"
ctl snapshot remove monday >/dev/null || fail "remove"
ctl backup --json backups >present || fail "a backup of the present state"
jq -e '.since == "monday.full"' present >/dev/null || fail "it does not build on the snapshot's: $(cat present)"
ctl backup --snapshot tuesday --json backups >tuesday.json || fail "backup"
jq -e '.since == "monday.full" and .bytes > 300000 and .bytes < 600000' tuesday.json >/dev/null ||
    fail "it does not have just the changes: $(cat tuesday.json)"
ctl backup --snapshot oldest --json backups | jq -e '.since == null' >/dev/null || fail "it builds on a later one"
raftfsctl backup verify backups >/dev/null || fail "verify"
expect_fail ctl backup --snapshot monday backups -- 'no snapshot "monday"'
expect_fail ctl backup --snapshot tuesday list backups -- "list does not take --snapshot"

say "a backup fails if its snapshot is removed"
held_backup oldest interrupted
ctl snapshot remove oldest tuesday >/dev/null || fail "remove"
has_no_history() { ctl snapshot list --json | jq -e '.held_bytes == 0'; }
wait_for 60 has_no_history || fail "the space is not freed"
finish_backup
same "$(cat status)" 1 "the status of the backup"
grep -q '"oldest" was removed during the backup' interrupted.log || fail "it does not say why"

say "a restore has the snapshot's files, and no snapshots"
for i in $(seq "$size"); do node_kill "$i"; done
mv cluster old
groups=
cluster_start 1
ctl restore --at "$(jq -r .name tuesday.json)" backups >/dev/null && cluster_mount m || fail "restore"
diff -r tuesday m/d || fail "the files differ"
same "$(ctl get 9:empty)" "" "an empty value"
for end in 'a\xff' 'b\x00'; do [ "$(ctl get "$(long_key "$end")")" = "$(cat value)" ] || fail "a long key"; done
same "$(ls m/.snap)" "" "snapshots after a restore"
