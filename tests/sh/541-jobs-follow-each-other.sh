#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# `after: NAME`: jobs that are submitted together run in turn, each on the result of the one before.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
jobs_may_use "$T"
cluster_mount "$T/mnt" || fail "mount"
mkdir mnt/logs mnt/www
seq 3000 | awk '{ print "GET /page" $1 % ($1 % 40 + 1) }' >mnt/logs/access
awk '{ print $2 }' mnt/logs/access | sort | uniq -c | sort -k1,1nr -k2,2 |
    awk 'NR <= 5 { print $2 "\t" $1 }' | LC_ALL=C sort >want
ends() { # JOB STATE
    timeout 100 cat "mnt/jobs/$1/wait" >"$T/end" && grep -q "^$2" "$T/end" ||
        { cat "mnt/jobs/$1/error"; fail "$1: $(cat "$T/end"), not $2"; }
}

# The first job ends when there is a file `go`.
gate="until [ -e $T/go ]; do timeout 0.1 tail -f /dev/null; done"
cat >pages.job <<JOB
input:   /logs/access
map:     $gate; awk '{ print \$2 }'
reduce:  @count
JOB
cat >top.job <<'JOB'
after:     pages
input:     /jobs/pages/out
reduce:    @top 5 @sum
output:    /www/top
overwrite: yes
JOB

say "two jobs are copied in, and the second waits for the first"
cp pages.job top.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
grep -q '^after *pages' mnt/jobs/top/status || fail "status: $(cat mnt/jobs/top/status)"
touch go
ends top 'done'
same "$(LC_ALL=C sort mnt/www/top/part-*)" "$(cat want)" "the top pages"

say "again, with the coordinator killed between them"
rm go
cp pages.job top.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
victim=$(leader)
node_kill "$victim"
touch go
ends top 'done'
same "$(LC_ALL=C sort mnt/www/top/part-*)" "$(cat want)" "the top pages"
node_start_and_meet "$victim"

say "a job does not run on the result of one that failed"
rm go
printf 'input: /logs/access\ntries: 1\nmap: %s; exit 1\n' "$gate" >pages.job
cp pages.job top.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
touch go
ends top failed
grep -q 'after: pages failed (see /jobs/pages/error)' mnt/jobs/top/error || fail "$(cat mnt/jobs/top/error)"
same "$(LC_ALL=C sort mnt/www/top/part-*)" "$(cat want)" "the earlier result"
unmount "$T/mnt" || fail "unmount"
