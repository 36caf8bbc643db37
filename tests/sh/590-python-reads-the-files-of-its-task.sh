#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task mr/local
# With `feed: files`, a script gives on three nodes what it gives alone on all of the input.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
cluster_start 3
await_level cluster
cluster_mount mnt || fail "mount"
seed=$RAFTFS_SEED
say "replay with RAFTFS_SEED=$seed"

rows() { # NUMBER
    awk -v s=$((seed + $1)) 'BEGIN { srand(s); for (i = 0; i < 2000; i++) printf "\"a,\n%d\",%d\r\n", rand() * 30, rand() * 99 }'
}
mkdir in mnt/t
for i in 1 2 3; do { printf 'k,v\r\n' && rows $i; } >in/$i.csv; done
cp in/1.csv in/2.csv mnt/t/ && gzip <in/3.csv >mnt/t/3.gz || fail "the input"
cat >mnt/sum.py <<'PY'
import collections, csv, glob, sys
sums = collections.Counter()
for name in glob.glob("in/*.csv"):
    for row in csv.DictReader(open(name, newline="")):
        sums[row["k"]] += int(row["v"])
csv.writer(sys.stdout).writerows([("k", "v"), *sums.items()])
PY
alone() { python3 mnt/sum.py | tr -d '\r' | sort >want; }
stage='format: csv
header: yes
feed: files
files: /sum.py
map: python3 sum.py
reduce: python3 sum.py'
spec() { printf '%s\n' 'input: /t' "$stage" "$@" 'out-header: first'; }
alone

say "in one task, in many, by ranges, and repeated"
spec | job_expect one want
spec 'split: 8K' | job_expect many want
spec 'partition: range' | job_expect range want
spec 'reduces: 2' then: "$stage" 'reduces: 2' 'repeat: 2' | job_expect again want

say "the files have an absolute path, and a first part without records has the header"
printf '%s\n' k,v only,1 | tee mnt/one.csv >one
echo k,v >mnt/none.csv
job_expect late one <<'JOB'
input: /none.csv /one.csv
header: yes
split: file
feed: files
map: cat "$(pwd -P)"/in/*
out-header: first
JOB

say "the result follows its input"
spec 'every: 100ms' 'split: 16K' 'reduces: 2' | job_run live
rows 4 | tee -a in/1.csv >>mnt/t/1.csv
rm in/2.csv mnt/t/2.csv
alone
wait_for 60 job_gives live want || fail "no update: $(cat mnt/jobs/live/status)"
echo kill >mnt/jobs/live/ctl

say "a check shows what is passed on whole, and finds what cannot be read"
printf 'PAR1\025' >mnt/t/4
spec 'mode: check' | job_run check
grep -q '^whole */t/4 is a Parquet file' mnt/jobs/check/plan || fail "$(cat mnt/jobs/check/plan)"
printf 'input: /t\nmap: @words\nmode: check\n' >mnt/jobs/bad.job
grep -q '^failed' mnt/jobs/bad/wait && grep -q '/t/4 is a Parquet file' mnt/jobs/bad/error || fail "the check passes"
unmount "$T/mnt" || fail "unmount"
