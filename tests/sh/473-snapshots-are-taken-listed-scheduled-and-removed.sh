#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/node cluster/kv
# raftfsctl snapshot on a cluster: what it prints, what it refuses and to whom, and what health and the metrics show.
. "$(dirname "$0")/lib.sh"
command -v curl >/dev/null || skip "no curl"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 2 --shards 16 >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 3
ctl health --wait=60s >health.out 2>&1 || fail "health --wait"
as() {
    who=$1
    shift
    raftfsctl -c "$T/cluster/$who.conf" "$@"
}
names() { ctl snapshot list --json | jq -r '[.snapshots[].name] | join(" ")'; }
list_is() { ctl snapshot list --json | jq -e "$1"; }
frees() { ctl snapshot remove --dry-run --json "$@" | jq '.freed_bytes / 100000 | round'; }
metric_is() { curl -sf "http://127.0.0.1:$port/metrics" | sed -n "s/^raftfs_$1 //p" | jq -e ". $2"; }

say "each holds what was overwritten after it"
head -c 100000 /dev/urandom >value
for key in 1:a 7:b 14:c; do ctl put $key - <value || fail "put"; done
same "$(ctl snapshot take one)" "took snapshot one" "take"
ctl del 1:a || fail "del"
same "$(as client snapshot take --json 'two words' | jq -r '.kind + " " + .name')" "manual two words" "take as a client"
ctl del 7:b && ctl put 14:c new || fail "overwrite"
same "$(names)" "one two words" "the list"
wait_for 20 list_is '.held_bytes / 100000 | round == 3' || fail "the size in the list"
same "$(frees one) $(frees 'two words') $(frees one 'two words' one)" "1 0 3" "what removing would free"
# The size is a sum over the leaders, and these may change.
shows_size() { ctl "$@" | grep -q '^2 snapshots hold 300 kB'; }
is_list() { ctl snapshot list | grep -qx '2 snapshots hold 300 kB of removed or overwritten data; schedule: off'; }
wait_for 20 is_list || fail "list as text"
for command in health status; do wait_for 20 shows_size $command || fail "$command"; done
wait_for 20 metric_is volume_snapshots '== 2' && wait_for 20 metric_is snapshot_held_bytes '>= 300000' || fail "metrics"
on_page() { curl -sf "http://127.0.0.1:$port/status.json" | jq -e '.catalog.snapshots[0].name == "one"'; }
wait_for 20 on_page || fail "the status page"

say "mistakes change nothing"
expect_fail ctl snapshot take one -- "exists already"
expect_fail ctl snapshot take a..b -- 'must not contain "/" or ".."'
expect_fail ctl snapshot take auto-1 -- "reserved"
expect_fail ctl snapshot take -- "is missing: raftfsctl snapshot take NAME"
expect_fail ctl snapshot take --dry-run x -- "take does not take --dry-run"
expect_fail ctl snapshot lst -- "did you mean list"
expect_fail ctl snapshot remove one three -- 'no snapshot "three"'
expect_fail ctl snapshot schedule hourly=-1 -- "expected hourly=N"
expect_fail ctl snapshot schedule yearly=1 -- "expected hourly=N"
expect_fail ctl snapshot schedule hourly=150 daily=51 -- "the limit is 200"
expect_fail as client snapshot schedule daily=1 -- "only an administrator"
ctl cert add reader --read-only >/dev/null || fail "cert add"
expect_fail as reader snapshot take x -- "may not do this"
expect_fail as reader snapshot remove one -- "may not do this"
same "$(as reader snapshot list --json | jq '.snapshots | length')" 2 "the list of a reader"
same "$(ctl snapshot schedule)" off "the schedule"

say "the schedule"
same "$(ctl snapshot schedule monthly=3)" "monthly=3" "set"
same "$(ctl snapshot schedule weekly=2)" "weekly=2 monthly=3" "add a period"
wait_for 40 list_is '.snapshots[2].kind == "scheduled"' || fail "none was taken"
same "$(ctl snapshot schedule off)" off "switch off"
auto=$(list_is '.snapshots[2].name' | jq -r .)
expect_fail as client snapshot remove "$auto" -- "only an administrator"
wait_for 20 metric_is snapshot_schedule_last_timestamp_seconds '> 0' || fail "its time in the metrics"

say "without the leader"
node_kill "$(leader)"
ctl snapshot take three >/dev/null || fail "take"
as client snapshot remove one 'two words' >/dev/null && ctl snapshot remove "$auto" >/dev/null || fail "remove"
wait_for 30 list_is '.held_bytes == 0 and .snapshots[-1].name == "three"' || fail "the old values stay"
