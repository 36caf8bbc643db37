#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup cluster/ctl
# Encrypted, tiered backups are thinned to months and weeks, and each that stays shows its own day. One that a wrong
# clock has dated in the future is neither built on nor a reason to delete another.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"
for faketime in /usr/lib/*/faketime/libfaketimeMT.so.1; do :; done
[ -e "$faketime" ] || skip "no libfaketime"
year=$(($(date +%Y) + 1))
set_day() { echo "+$(($(date -ud "$year-$1 12:00" +%s) - $(date +%s)))" >clock.new && mv clock.new clock; } # MM-DD
faked="env LD_PRELOAD=$faketime FAKETIME_TIMESTAMP_FILE=$T/clock FAKETIME_NO_CACHE=1 FAKETIME_DONT_FAKE_MONOTONIC=1"
ns_exec() { echo "$faked"; } # for the nodes and ctl
set_day 01-10
cluster_start 1
cluster_mount m || fail "mount"
raftfsctl backup newkey - >key || fail "newkey"
back_up_on() {
    for day; do
        set_day "$day" && echo "$day" >m/today && ctl backup --key key --tiered b >/dev/null 2>said || fail "$day: $(cat said)"
    done
}
bases() { raftfsctl backup list --json b | jq -r 'map(.name[5:10] + "<" + (.since // "")[5:10]) | join(" ")'; }
prune() { ctl backup prune --key key "$@" b; }

say "a month builds on the first backup of the one before, and the seventh is full"
back_up_on 01-10 01-11 02-01 02-02 03-01 03-02 07-01 07-02
same "$(bases)" "01-10< 01-11<01-10 02-01<01-10 02-02<02-01 03-01<02-01 03-02<03-01 07-01< 07-02<07-01" "the bases"

say "a dry run deletes nothing, and says what a prune does"
prune --dry-run --keep-monthly 2 >plan && prune --keep-monthly 2 >removed || fail "prune"
same "$(sed -n 's/^would remove /removed /p' plan | sort)" "$(sort removed)" "the plan"
same "$(bases)" "01-10< 02-01<01-10 03-01<02-01 07-01< 07-02<07-01" "what stays"
for day in 02-01 03-01; do
    backup_mount old "b,key=key,at=$year-$day" && same "$(cat old/today)" $day "the file" && unmount old || fail "mount $day"
done

say "a month whose base is missing stops the prune"
mv b/$year-02-01*.part .
expect_fail prune --keep-monthly 2 -- "nothing was removed"
mv ./*.part b

say "the clock jumps ahead for a night"
back_up_on 12-01
set_day 07-03 && wait_for 30 grep -q dates-set-back n1.log || fail "the node keeps its wrong date"
back_up_on 07-03
grep -q "dated in the future" said || fail "no warning: $(cat said)"
prune --keep 1 >/dev/null || fail "prune"
bases | grep -q "07-03<07-0[12] 12-01<07-01$" || fail "what stays: $(bases)"

say "options of other verbs are refused"
expect_fail ctl backup --dry-run b -- "only for backup prune"
expect_fail ctl backup --keep-weekly 2 b -- "only for backup prune"
expect_fail prune --tiered --keep 1 -- "only for taking"
expect_fail prune --keep-daily 0 -- "give --keep N"
expect_fail prune --keep-daily -1 --keep 1 -- "negative"
