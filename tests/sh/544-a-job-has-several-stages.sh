#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# `then:`: pages are counted, then the top three of each country chosen, then added up. The coordinator
# dies before it can begin the second stage, and another node in it.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
jobs_may_use "$T"
cluster_mount "$T/mnt" || fail "mount"
mkdir mnt/logs
for i in 1 2 3; do
    seq $((i * 3000)) | awk '{ print "c" $1 % 7, "/page" $1 % ($1 % 40 + 1) }' >mnt/logs/access.$i
done

# The same by shell tools.
cat mnt/logs/* | LC_ALL=C sort | uniq -c | LC_ALL=C sort -k2,2 -k1,1nr -k3,3 |
    awk '$2 != c { c = $2; n = 0 } n++ < 3 { sum[$2] += $1 } END { for (c in sum) print sum[c] "\t" c }' |
    LC_ALL=C sort -k1,1nr -k2,2 >want

gate() { echo "until [ -e $T/$1 ]; do timeout 0.1 tail -f /dev/null; done"; }
cat >top.job <<JOB
# How often each country asked for its three favourite pages
input:   /logs/access.*
split:   32K
map:     $(gate go-1); tr ' ' ,
reduce:  @count
reduces: 3

then:
map:     $(gate go-2); tr , '\t'
sort:    -k1,1 -k3,3nr -k2,2
reduce:  awk -F'\t' '\$1 != c { c = \$1; n = 0 } n++ < 3 { print \$1 "\t" \$3 }'

then:
reduce:  @sum

then:
map:     awk -F'\t' -v OFS='\t' '{ print \$2, \$1 }'
sort:    -k1,1nr -k2,2
reduce:  @identity
reduces: 1
JOB
in_stage() { grep -q "^stage *$1 of 4" mnt/jobs/top/status && grep -q "^maps.* running [1-9]" mnt/jobs/top/status; }

cp top.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
wait_for 30 in_stage 1 || fail "status: $(cat mnt/jobs/top/status)"
victim=$(leader)
say "killing n$victim, which would have begun the second stage"
node_kill "$victim"
touch go-1
wait_for 100 in_stage 2 || fail "status: $(cat mnt/jobs/top/status)"
[ ! -e mnt/jobs/top/out ] || fail "there is a result before the last stage"
node_start_and_meet "$victim"
other=$((victim % 3 + 1))
say "killing n$other in the second stage"
node_kill "$other"
touch go-2
timeout 150 cat mnt/jobs/top/wait | grep -q '^done' ||
    { cat mnt/jobs/top/status mnt/jobs/top/error; fail "the job did not end well"; }
same "$(cat mnt/jobs/top/out/part-*)" "$(cat want)" "the countries"
cleaned() { [ -z "$(find mnt/jobs/top -name '.*')" ]; }
wait_for 20 cleaned || fail "left: $(ls -A mnt/jobs/top)"
node_start "$other"
unmount "$T/mnt" || fail "unmount"
