#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# A restore applies `jobs` and `job-access` before any data, and the other settings and the snapshot schedule at its end.
. "$(dirname "$0")/lib.sh"
new_cluster() {
    node_end 1
    rm -r cluster
    cluster_start 1
    await_level cluster
}
is_set() { ctl set | grep -Eq "^$1 +$2( |\$)"; }
damage() { printf 'other' | dd of="$1" bs=1 seek="$2" conv=notrunc 2>/dev/null; }
cluster_start 1
await_level cluster
head -c 500000 /dev/urandom | ctl put 9:key - || fail "put"
{ ctl set scrub-max-age 99d && ctl backup b && ctl set scrub-max-age default &&
    ctl set jobs off && ctl set job-access 'network ~/a' && ctl set heal-after 7m && ctl set scrub-period 9d &&
    ctl snapshot schedule hourly=24 daily=30 && ctl backup b && ctl backup - >piped; } >made.log || fail "set and back up"
ctl backup later >/dev/null || fail "backup"

say "a restore that is refused sets nothing"
ctl set jobs default >/dev/null || fail "set"
expect_fail ctl restore b -- "holds files"
is_set jobs all || fail "$(ctl set)"

say "damaged settings are not passed over"
new_cluster
cp -r b bad-settings && damage bad-settings/*.part.settings 30
expect_fail raftfsctl backup verify bad-settings -- "settings is damaged"
expect_fail ctl restore bad-settings -- "settings is damaged"

say "prune deletes nothing while the settings of a backup that stays are damaged"
cp -r b pruned && cp later/*.full* pruned && later=$(cd later && echo *.settings) && damage "pruned/$later" 30
expect_fail raftfsctl backup prune --keep 1 pruned -- "settings is damaged"
same "$(raftfsctl backup list pruned | wc -l)" 3 "backups"
rm "pruned/$later" && damage pruned/*.part.settings 30
raftfsctl backup prune --keep 1 pruned >/dev/null || fail "prune"
same "$(echo pruned/*Z.*)" "pruned/${later%.settings}" "what is left"

say "a restore that stops halfway has set only those of jobs"
cp -r b bad-data && damage bad-data/*.full 250000
expect_fail ctl restore bad-data -- "is damaged"
is_set jobs off && is_set job-access 'network ~/a' && ! is_set heal-after 7m || fail "$(ctl set)"
ctl snapshot schedule | grep hourly && fail "the schedule has begun"

say "a complete one has those of the newest backup, except what the new cluster was given"
ctl set scrub-period 3d >/dev/null && ctl restore b >restore.log 2>&1 || fail "restore"
is_set jobs off && is_set heal-after 7m && is_set scrub-period 3d && ! is_set scrub-max-age 99d || fail "$(ctl set)"
grep -q "skipped.*: set scrub-period 9d" restore.log || fail "it does not say what it has skipped"
grep -q ": set job-access 'network ~/a'$" restore.log || fail "a list is not quoted"
same "$(ctl snapshot schedule)" "hourly=24 daily=30" "the schedule"

say "without them it says what is unset"
for from in - "--skip-damaged bad-settings"; do
    new_cluster
    # shellcheck disable=SC2086
    ctl restore $from <piped >restore.log 2>&1 && grep -q "without the snapshot schedule" restore.log || fail "restore $from"
done
