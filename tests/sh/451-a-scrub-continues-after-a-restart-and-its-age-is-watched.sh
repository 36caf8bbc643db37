#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A slow scrub continues where it was after all nodes were killed. Health and metrics show the age of the last scrub and
# backup, and are degraded by it only where a limit is configured.
. "$(dirname "$0")/lib.sh"
command -v curl >/dev/null || skip "no curl"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 --shards 32 >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
for i in 1 2 3; do echo "scrub-rate 1" >>"cluster/n$i.conf"; done
nodes_start 3
head -c 1000000 /dev/urandom >million
for i in $(seq 20); do ctl put "$i:k" - <million || fail "put"; done
metric() { curl -sf "http://127.0.0.1:$port/metrics" | sed -n "s/^raftfs_$1 //p"; }
metric_is() { metric "$1" | jq -e ". $2"; }
has() { grep -q -- "$2" "$1" || { cat "$1"; fail "no \"$2\" in $1"; }; }
health_is() {
    health >health.out
    [ $? = "$1" ] && grep -q -- "$2" health.out
}

say "a restart in the middle"
expect_fail raftfsctl -c "$T/cluster/client.conf" scrub -- "only an administrator"
ctl scrub --no-wait >scrub.out || fail "scrub --no-wait"
has scrub.out "a scrub has been running"
saved() { ctl scrub status --json | jq -e '.running.bytes > 3000000'; }
wait_for 60 saved || fail "it does not get on"
for i in 1 2 3; do node_kill $i; done
sed -i 's/^scrub-rate 1$/scrub-rate 100/' cluster/n?.conf
for i in 1 2 3; do node_start $i; done
ended() { ctl scrub status --json >scrub.out && jq -e '.last' scrub.out; }
wait_for 60 ended || { cat scrub.out; fail "it does not end"; }
jq -e '.last.result == "ok" and .last.bytes > 20000000' scrub.out >/dev/null || { cat scrub.out; fail "it has not read all"; }
wait_for 10 metric_is scrub_last_success_timestamp_seconds "== $(jq .last.ended scrub.out)" || fail "its end in the metrics"
metric_is scrub_read_bytes_total '< 18000000' >/dev/null || fail "it began again: $(metric scrub_read_bytes_total) bytes"

say "ages without a limit"
ctl backup "$T/backups" >backup.log || { cat backup.log; fail "backup"; }
wait_for 20 health_is 0 "the last backup succeeded" || { cat health.out; fail "health"; }
same "$(ctl health --json | jq -c '[.findings[] | select(.age_seconds >= 0) | [.kind, .result]]')" \
    '[["scrub","ok"],["backup","ok"]]' "the results in JSON"
wait_for 10 metric_is backup_last_success_timestamp_seconds '> 0' || fail "the backup in the metrics"

say "with limits"
node_end 1
printf 'scrub-max-age 1s\nbackup-max-age 1s\n' >>cluster/n1.conf
node_start 1
wait_for 20 health_is 1 "within backup-max-age (1s)" || { cat health.out; fail "health"; }
has health.out "within scrub-max-age (1s); run: raftfsctl scrub"
wait_for 10 metric_is scrub_overdue '== 1' || fail "raftfs_scrub_overdue"
wait_for 10 metric_is backup_overdue '== 1' || fail "raftfs_backup_overdue"

say "a scrub that starts by itself"
for i in 1 2 3; do node_kill $i; done
for i in 1 2 3; do
    echo "scrub-period 2s" >>"cluster/n$i.conf"
    node_start $i
done
again() { ctl scrub status --json | jq -e ".last.ended > $(jq .last.ended scrub.out)"; }
wait_for 60 again || fail "none has run"
