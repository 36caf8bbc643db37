#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/task
# Groups come to a reduce in an order of their own, and parts one after another are sorted as a whole.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
seq 20000 | awk '{ print "u" $1 % 97 "\t" ($1 * 7919) % 10007 "\t/page/" $1 }' >mnt/visits

run_job() { # NAME
    cp "$1.job" mnt/jobs/ || fail "$1: $(cat mnt/jobs/last-error)"
    timeout 60 cat "mnt/jobs/$1/wait" | grep -q '^done' || { cat "mnt/jobs/$1/error"; fail "$1"; }
}

say "the last page of each user"
cat >last.job <<'JOB'
input:   /visits
split:   64K
reduces: 3
sort:    -k1,1 -k2,2nr
reduce:  awk -F'\t' '$1 != user { print; user = $1 }'
JOB
run_job last
LC_ALL=C sort -k1,1 -k2,2nr mnt/visits | awk '$1 != user { print; user = $1 }' >want
LC_ALL=C sort mnt/jobs/last/out/part-* | cmp - want || fail "the last pages differ"

say "one order over all parts"
cat >all.job <<'JOB'
input:     /visits
split:     64K
reduces:   3
sort:      -k2,2n -k3,3
partition: range
reduce:    @identity
JOB
run_job all
LC_ALL=C sort -t "$(printf '\t')" -k2,2n -k3,3 mnt/visits >want
cat mnt/jobs/all/out/part-* | cmp - want || fail "the parts are not sorted as a whole"
for part in mnt/jobs/all/out/part-*; do
    [ "$(wc -l <"$part")" -gt 3000 ] || fail "$part has less than half of its share"
done
unmount "$T/mnt" || fail "unmount"
