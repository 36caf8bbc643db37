#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# `mode: keep` with a real node and mount: after a restart, a rotation and an append only the new line is read. When
# updates fail, status, health and the metrics say so.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v curl >/dev/null || skip "no curl"
raftfsctl init "$T/cluster" --nodes 1 --groups 0 --port "$(free_port)" >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 1
ctl health --wait >/dev/null || fail "health"
cluster_mount mnt || fail "mount"
job=mnt/jobs/sum
sums() { [ "$(cat "$job"/out/part-* | tr '\t\n' '= ')" = "$1" ] && grep -q '^state *kept' "$job/status"; }
shows() { wait_for 60 sums "$1" || fail "not '$1': $(cat "$job"/out/part-* "$job/status" "$job/error")"; }
metric() { curl -sf "http://127.0.0.1:$port/metrics" | grep -q "^$1"; }
health_says() { health >health.txt && grep -q "$1" health.txt; }

mkdir mnt/logs
printf 'a\t1\n' >mnt/logs/app.log
printf 'b\t2\n' | gzip >mnt/logs/app.log.old
printf 'input: /logs\nreduce: @sum\ntries: 1\nevery: 100ms\n' >sum.job
cp sum.job mnt/jobs/ && grep -q kept "$job/wait" || fail "submit: $(cat mnt/jobs/last-error)"
shows "a=1 b=2 "

say "the node restarts, the log is rotated and grows"
node_end 1
node_start 1
mv mnt/logs/app.log mnt/logs/app.log.1
printf 'a\t10\n' >>mnt/logs/app.log.1
shows "a=11 b=2 "
grep -q '^updates .* last maps 1 ' "$job/status" || fail "more than one map ran: $(cat "$job/status")"
grep -q 'app.log.1 bytes 4-8' "$job/plan" || fail "more than the new line was read: $(cat "$job/plan")"
wait_for 30 metric 'raftfs_job_result_age_seconds{name="sum"} ' || fail "no age in the metrics"
wait_for 30 health_says '^incremental jobs: 1; the oldest result' || fail "health: $(cat health.txt)"

say "an update fails"
printf 'a\tn/a\n' >>mnt/logs/app.log.1
wait_for 60 grep -q '^error *the last update failed' "$job/status" || fail "status: $(cat "$job/status")"
wait_for 30 metric 'raftfs_job_update_failed{name="sum"} 1$' || fail "no failure in the metrics"
wait_for 30 health_says '^incremental jobs: 1 of 1 cannot update' || fail "health: $(cat health.txt)"
same "$(ctl health --json | jq -r '.findings[] | select(.kind == "job-results") | .result')" failed "the finding"
unmount "$T/mnt" || fail "unmount"
