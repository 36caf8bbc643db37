#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# A log that others append to while a job runs is read up to its length at the start.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
jobs_may_use "$T"
cluster_mount "$T/mnt" || fail "mount"
cluster_mount "$T/other" || fail "second mount"
seq -f 'GET /page%.0f' 60000 >mnt/log
size=$(stat -c %s mnt/log)

say "the log grows while most of its splits wait"
cat >copy.job <<JOB
input: /log
split: 64K
map:   until [ -e $T/go ]; do timeout 0.1 tail -f /dev/null; done; cat
JOB
cp copy.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
wait_for 60 grep -q 'running [1-9]' mnt/jobs/copy/status || fail "status: $(cat mnt/jobs/copy/status)"
for i in 1 2 3 4 5; do echo "POST /late$i" >>other/log || fail "append"; done
touch go
for i in 6 7 8 9; do echo "POST /late$i" >>other/log || fail "append"; done
timeout 100 cat mnt/jobs/copy/wait | grep -q 'done' || fail "$(cat mnt/jobs/copy/error)"
cat mnt/jobs/copy/out/part-* >got
head -c "$size" mnt/log | cmp - got || fail "the result is not what the log was"
same "$(tail -n 1 mnt/log)" "POST /late9" "the log"

say "a log that was written anew fails the job, which names it"
rm go
cp copy.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
wait_for 60 grep -q 'running [1-9]' mnt/jobs/copy/status || fail "status: $(cat mnt/jobs/copy/status)"
seq -f 'PUT /page%.0f' 90000 >other/log
touch go
timeout 100 cat mnt/jobs/copy/wait | grep -q failed || fail "not failed"
grep -q 'input changed: /log is not what it was' mnt/jobs/copy/error || fail "$(cat mnt/jobs/copy/error)"
unmount "$T/other" && unmount "$T/mnt" || fail "unmount"
