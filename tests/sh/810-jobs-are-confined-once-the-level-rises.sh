#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task cluster/ctl
# An administrator follows "What to do for level 11" in raftfs-upgrade(7), while jobs of the last release go on.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_last_release

keep() { printf '%s\n' 'input: /in' 'every: 1s' 'tries: 1' "map: $2" | job_run "$1"; } # NAME COMMAND
shows() { [ "$(cat "mnt/jobs/$1"/out/part-*)" = "$2" ]; }                              # NAME TEXT
is_updated() { grep -q 'updates.[1-9]' "mnt/jobs/$1/counters"; }

say "jobs of the last release use files of the node"
mkdir apps other && echo allowed >apps/table && echo hidden >other/table && chmod -R a+rX "$T/apps" "$T/other" || fail "mkdir"
PATH=$released
cluster_start 1
await_level cluster
cluster_mount mnt && echo line >mnt/in && chmod 644 mnt/in || fail "mount"
keep allowed "cat $T/apps/table"
keep hidden "cat $T/other/table"
keep built-in @words
unmount mnt || fail "unmount"

say "the upgrade is held, and nothing changes for them"
PATH=$present
ctl upgrade hold >/dev/null || fail "upgrade hold"
node_end 1
node_start 1
cluster_mount mnt || fail "mount"
ctl upgrade >said || fail "upgrade"
same "$(grep -o '/jobs/[^ ]*' said | xargs)" "/jobs/allowed /jobs/hidden" "the jobs with commands"
ctl set job-access "$T/apps" || fail "set job-access"
printf '%s\n' 'input: /in' "map: false | cat $T/other/table" | job_run held
shows held hidden || fail "a job below level 11"

say "the level rises"
ctl upgrade finish >said || fail "upgrade finish"
! grep /jobs/ said || fail "the jobs are still listed"
wait_for 60 is_updated allowed && shows allowed allowed || fail "the allowed path: $(cat mnt/jobs/allowed/error)"
wait_for 60 grep -F "job-access" mnt/jobs/hidden/error || fail "the other path: $(cat mnt/jobs/hidden/status)"
shows hidden hidden || fail "the last result is gone"
