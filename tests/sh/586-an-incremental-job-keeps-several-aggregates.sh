#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/task
# Several aggregates with `mode: keep` follow an append and a removal, and raftfs-run gives the same rows.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
job=mnt/jobs/stats
has() { [ "$(cat "$job"/out/part-*)" = "$1" ] && grep -q '^state *kept' "$job/status"; }
shows() { # ROW...
    want=$(printf '%s\n' city,min_amount,avg_amount,max_day,distinct_user,count "$@")
    wait_for 60 has "$want" || fail "not '$*': $(cat "$job"/out/part-* "$job/status" "$job/error")"
}

mkdir mnt/sales
printf '%s\n' city,user,day,amount Bonn,ann,2026-09-02,1.50 Nice,bob,2026-09-01, >mnt/sales/a.csv
printf '%s\n' amount,day,user,city 4,2026-09-03,ann,Bonn >mnt/sales/b.csv
cat >once.job <<EOF
input: /sales
format: csv
header: yes
map: @select city
reduce: @min amount @avg amount @max day @distinct user @count
out-header: first
EOF
printf 'mode: keep\nevery: 100ms\n' | cat once.job - >stats.job
cp stats.job mnt/jobs/ && grep -q kept "$job/wait" || fail "submit: $(cat mnt/jobs/last-error)"
shows Bonn,1.50,2.75,2026-09-03,1,2 Nice,,,2026-09-01,1,1

echo Bonn,cid,2026-09-02T08:00Z,0.5 >>mnt/sales/a.csv
shows Bonn,0.5,2.00,2026-09-03,2,3 Nice,,,2026-09-01,1,1

rm mnt/sales/b.csv
shows Bonn,0.5,1.00,2026-09-02T08:00Z,2,2 Nice,,,2026-09-01,1,1
same "$(cd mnt && "$bin/mr/local/raftfs-run" ../once.job)" "$want" "the rows of raftfs-run"
unmount "$T/mnt" || fail "unmount"
