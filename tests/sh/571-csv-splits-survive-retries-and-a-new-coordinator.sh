#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: mr/table
# The splits of a CSV file meet exactly, though each first attempt fails and the coordinator is killed.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
seed=$RAFTFS_SEED
say "replay with RAFTFS_SEED=$seed"
tables() { python3 "$top/tests/lib/random_tables.py" "$@"; }
cluster_start 3
cluster_mount "$T/mnt" || fail "mount"
tables make "$seed" 2000 . && cp a.csv mnt/ || fail "making the input"

cat >mnt/jobs/copy.job <<JOB
input:  /a.csv
format: csv
header: yes
split:  $(($(wc -c <a.csv) / 12 + 1024))
tries:  9
map:    cat; timeout 1 tail -f /dev/null; [ "\$MR_ATTEMPT" -gt 1 ]
JOB
partly_done() { grep -q "^maps.* done [1-9]" mnt/jobs/copy/status; }
wait_for 60 partly_done || fail "no task is done: $(cat mnt/jobs/copy/status mnt/jobs/last-error)"
node_kill "$(leader)"
timeout 150 cat mnt/jobs/copy/wait | grep -q '^done' || fail "$(cat mnt/jobs/copy/error)"
{ head -n 1 a.csv && cat mnt/jobs/copy/out/part-*; } >again.csv
same "$(tables csv again.csv | cksum)" "$(tables csv a.csv | cksum)" "the records"
