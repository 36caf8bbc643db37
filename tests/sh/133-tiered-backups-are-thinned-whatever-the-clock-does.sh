#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup cluster/ctl
# Encrypted, tiered backups are thinned to months and weeks, and each that stays shows its own day. One that a wrong
# clock has dated in the future is neither built on, nor a reason to delete another, nor taken for the newest.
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

say "a mount takes it only by its name"
faked_mount() { mkdir -p old && mounts="$mounts $T/old" && $faked raftfs -o "log=$T/backup-mounts.log,backup=b,key=key$1" old; }
faked_mount "" 2>said && same "$(cat old/today)" 07-03 "the newest" && unmount old || fail "mount: $(cat said)"
grep -q "12-01.* dated in the future" said || fail "no warning: $(cat said)"
faked_mount ",at=$year-12" && same "$(cat old/today)" 12-01 "the named one" && unmount old || fail "mount by name"

say "a cluster that is put back to an image gets a full backup, even if it has overtaken the month's first"
unmount m && node_end 1 && cp -a cluster image && node_start 1 || fail "make an image"
put_and_back_up() { # DAY VALUE TIMES
    set_day "$1" && for _ in $(seq "$3"); do ctl put 9:key "$2" || fail "put"; done
    ctl backup --tiered images >/dev/null || fail "backup"
}
put_and_back_up 08-01 lost 1
put_and_back_up 08-02 lost 20
node_end 1 && rm -r cluster && mv image cluster && node_start 1 || fail "go back to the image"
put_and_back_up 09-01 true 1
new_cluster() { node_end 1 && rm -r cluster && cluster_start 1; }
new_cluster && ctl restore images >/dev/null || fail "restore"
same "$(ctl get 9:key)" true "the restored value"

say "a restore skips what is dated in the future, too"
new_cluster && ctl restore --key key b >said 2>&1 || fail "restore: $(cat said)"
grep -q "^restored $year-07-03" said && grep -q "12-01.* dated in the future" said || fail "restore says: $(cat said)"

say "options of other verbs are refused"
expect_fail ctl backup --dry-run b -- "is for backup prune"
expect_fail ctl backup --keep-weekly 2 b -- "is for backup prune"
expect_fail prune --tiered --keep 1 -- "prune does not take --tiered"
expect_fail prune --keep-daily 0 -- "give --keep N"
expect_fail prune --keep-daily -1 --keep 1 -- "negative"
