#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node/write cluster/survey
# A mount is stopped while it caches a file that another one changes. status and the metrics name the stage.
groups=0
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
port=$(free_port)
node_end 1
echo "http 127.0.0.1:$port" >>cluster/n1.conf
node_start 1
ctl health --wait >/dev/null 2>&1 || fail "the cluster is not well"
cluster_mount a || fail "mount"
cluster_mount b || fail "mount"
reader=$(server_of "$(mount_pid a)") || fail "no process of the mount"
touch b/f || fail "touch"

names_the_stage() {
    ctl status | grep -qE '^n1: [0-9]+ writes? waits? for other mounts .*\(stage invalidation, longest [0-9]+ ms\)$'
}
# The wait lasts one lease, which a busy machine can miss.
catch_a_waiting_write() {
    stat a/f >/dev/null
    kill -STOP "$reader"
    touch b/f &
    wait_for 2 names_the_stage
    seen=$?
    kill -CONT "$reader"
    wait $! || fail "the write failed"
    return $seen
}
has_metric() { curl -sf "http://127.0.0.1:$port/metrics" | grep -qE "^raftfs_write_stage_$1\{stage=\"$2\"\} $3"; }

for attempt in 1 2 3 4 5 6 7 8 9 10; do
    catch_a_waiting_write && break
    [ $attempt -lt 10 ] || fail "status does not name the stage"
done
wait_for 20 has_metric waits_total invalidation '[1-9]' || fail "the metrics count no wait"
wait_for 20 has_metric wait_seconds_total invalidation '[0.]*[1-9]' || fail "the metrics count no time"
wait_for 20 has_metric requests invalidation '0$' || fail "the metrics show a write that still waits"
has_metric waits_total shard_move '0$' || fail "a stage without waits is missing from the metrics"
