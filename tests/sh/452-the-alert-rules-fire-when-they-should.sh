#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install
# Prometheus evaluates the alert rules on what real nodes serve: none fires for a healthy cluster, the right ones for a
# quota that is nearly full, a node that is down and a backup that is overdue. It can parse the dashboard's queries, too.
. "$(dirname "$0")/lib.sh"
command -v curl >/dev/null || skip "no curl"
command -v promtool >/dev/null || skip "no promtool (Debian's package prometheus)"
rules=$top/cluster/install/alerts.yml
promtool check rules "$rules" >promtool.log 2>&1 || { cat promtool.log; fail "the rules"; }
jq '{groups: [{name: "panels", rules: [.panels[].targets[]? | .expr | gsub("[$]__rate_interval"; "5m")] |
    to_entries | map({record: "panel:\(.key)", expr: .value})}]}' "$top/cluster/install/grafana.json" >panels.yml
promtool check rules panels.yml >promtool.log 2>&1 || { cat promtool.log; fail "the dashboard's queries"; }

raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
port=$(free_port 3)
for i in 1 2 3; do echo "http 127.0.0.1:$((port + i - 1))" >>"cluster/n$i.conf"; done
nodes_start 3

# As if the nodes that answer had served what they serve now for two hours. Prometheus' clock begins in 1970 here.
fire() { # ALERT...: these and no others
    for i in 1 2 3; do
        curl -sf "http://127.0.0.1:$((port + i - 1))/metrics" | sed -n "s/^raftfs_/n$i &/p"
    done | jq -Rn --arg rules "$rules" '{rule_files: [$rules], tests: [{
        interval: "1m",
        input_series: [inputs | capture("^(?<node>n.) (?<name>[a-z_]+)({(?<labels>.*)})? (?<value>[^ ]+)$") | {
            series: "\(.name){job=\"raftfs\",instance=\"\(.node)\",\(.labels // "")}", values: "\(.value)+0x120"}],
        promql_expr_test: [{
            expr: "group by (alertname) (ALERTS{alertstate=\"firing\"})", eval_time: "2h",
            exp_samples: [$ARGS.positional[] | {labels: "{alertname=\"\(.)\"}", value: 1}]}]}]}' --args "$@" >test.yml
    promtool test rules test.yml >promtool.log 2>&1
}

wait_for 30 fire || { cat promtool.log; fail "a healthy cluster"; }
cluster_mount kv && mkdir kv/project kv/home || fail "mount"
wait_for 20 setfattr -n raftfs.quota.bytes -v 10M kv/project && setfattr -n raftfs.quota.user-files -v 2 kv/home || fail "setfattr"
truncate -s 9500K kv/project/file && touch kv/home/file || fail "fill the quotas"
wait_for 40 fire RaftfsQuotaNearlyFull RaftfsUserQuotaNearlyFull || { cat promtool.log; fail "quotas that are nearly full"; }
rm kv/project/file kv/home/file || fail "rm"
wait_for 40 fire && unmount "$T/kv" || { cat promtool.log; fail "quotas with room"; }
node_kill 3
wait_for 30 fire RaftfsNoSpareReplica RaftfsReplicaNotCounting || { cat promtool.log; fail "a node that is down"; }
echo "backup-max-age 1d" >>cluster/n3.conf
node_start 3
wait_for 30 fire RaftfsBackupOverdue || { cat promtool.log; fail "no backup"; }
for i in 1 2; do node_kill $i; done
wait_for 30 fire RaftfsBackupOverdue RaftfsGroupWithoutLeader || { cat promtool.log; fail "no majority"; }
