#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: mr/service
# Incremental jobs of 8a6a4542 have quoted names, and the file that decided their order is gone. They keep that order if
# an upgraded coordinator converts them while workers of 0.7.0 run their tasks.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_release abe2c656
previous=$released
need_release 8a6a4542
PATH=$released
cluster_start 3
await_shards
cluster_mount "$T/mnt" || fail "mount"

jobs=$(seq -f job%g 6)
gives() { [ "$(cat "mnt/jobs/$1"/out/part-* 2>/dev/null | tr -d ' ' | grep '^[bc],' | sort | xargs)" = "$2" ]; }
all_give() { for job in $jobs; do wait_for 90 gives "$job" "$1" || fail "$job: $(cat "mnt/jobs/$job"/out/part-*)"; done; }
add_file() { printf '"k", "price", "id"\n%s\n' "$2" >mnt/new && mv mnt/new "mnt/in/$1" || fail "write"; }
is_converted() { [ "$(cat n?.log | grep -c 'reads its tables again')" -ge 6 ]; }

mkdir mnt/in && printf '"k", "id", "price"\na, 1, 10\n' >mnt/in/old || fail "write"
for job in $jobs; do
    printf 'input: /in\nformat: csv\nheader: yes\nevery: 100ms\nout-header: yes\nreduce: @sort\n' >spec && job_run "$job" <spec
done
unmount "$T/mnt" || fail "unmount"
for i in 1 2 3; do node_end $i; done
PATH=$previous
for i in 1 2 3; do node_start $i; done
wait_for 90 ctl upgrade finish || fail "the level does not rise"
cluster_mount "$T/mnt" && ctl upgrade hold >/dev/null 2>&1 || fail "0.7.0"
add_file b 'b, 20, 2'
rm mnt/in/old || fail "rm"
all_give b,2,20

say "only the coordinator's node is upgraded"
PATH=$present
node_end 1
node_start_and_meet 1
wait_for 60 ctl leader move -g 0 n1 && wait_for 60 is_converted || fail "the jobs are not converted"
add_file c 'c, 30, 3'
all_give 'b,2,20 c,3,30'
unmount "$T/mnt" || fail "unmount"
