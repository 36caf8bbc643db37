#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey
# A node receives a state transfer at a rate that makes it last. Everything that reports on the cluster says so,
# and no other node may be drained meanwhile.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v curl >/dev/null || skip "no curl"
raftfsctl init cluster --nodes 3 --groups 0 --port "$(free_port 3)" >init.log || fail "init"
http=$(free_port 3)
for i in 1 2 3; do
    printf 'snapshot-rate 1\nlog-share 0\nhttp 127.0.0.1:%s\n' $((http + i - 1)) >>"cluster/n$i.conf"
done
nodes_start 3
cluster_mount mnt || fail "mount"
ctl health --wait=60 >/dev/null || fail "not well"
first=$(leader)
late=$((first % 3 + 1))
other=$((late % 3 + 1))

say "waiting cannot help while a node is down"
node_kill $late
expect_fail timeout 30 raftfsctl -c cluster/admin.conf node drain "n$other" -- \
    "would stop without n$other: it has 3 voters, of which n$late does not answer"
dd if=/dev/urandom of=mnt/big bs=1M count=90 conv=fsync status=none || fail "write"
node_start $late

say "health, status, .raftfs, the page and the metrics show the transfer"
progress="n$late receives a state transfer of group 0: .* of .* MB, about .* left"
shows() { health >health; [ $? = 1 ] && sed -n 2p health | grep -q "^$progress"; }
wait_for 30 shows || fail "health says: $(cat health)"
same "$(sed -n 3p health)" "group 0 stops if one more of its nodes fails" "the effect"
# A node that stands still for a moment counts as down, and then its rate is measured anew.
in_status() { ctl status | grep "$progress"; }
wait_for 20 in_status || fail "status says: $(ctl status)"
wait_for 20 grep -q "$progress" mnt/.raftfs/health || fail ".raftfs says: $(cat mnt/.raftfs/health)"
page() { curl -sf "http://127.0.0.1:$((http + $(leader) - 1))/$1"; }
on_page() {
    page status.json | jq -e ".not_counting[] | .node == $late and .reason == \"snapshot\" and .seconds_left > 0"
}
wait_for 20 on_page || fail "the page says: $(page status.json)"
in_metrics() {
    page metrics >metrics
    grep -q "^raftfs_replica_not_counting{group=\"0\",node=\"n$late\",reason=\"snapshot\"} 1" metrics &&
        grep -q '^raftfs_group_spare_voters{group="0"} 0' metrics
}
wait_for 20 in_metrics || fail "$(grep 'replica_\|spare' metrics)"

say "drain and health --wait wait, within their limits"
# That second also limits the search for the leader.
drain_gives_up() {
    ! ctl --timeout 1 node drain "n$other" >shown 2>said && grep -q "$progress" shown &&
        grep -q "not finished within 1 s: group 0 would stop without n$other" said
}
wait_for 2 drain_gives_up || fail "drain says: $(cat shown said)"
same "$(ctl status --json | jq -c '.groups[0].drained_ids')" "[]" "drained nodes"
expect_fail ctl health --wait=1s -- "redundancy is not back after 1 s"
expect_fail ctl health --wait=soon -- "expected a time"

say "a forced drain says what it risks"
ctl node drain --force "n$other" >said || fail "drain --force"
grep -q "but group 0 would stop without n$other" said || fail "it says: $(cat said)"
ctl node resume "n$other" >/dev/null || fail "resume"

say "a drain that waits returns once the node has caught up"
sed -i '/^snapshot-rate/d' cluster/n?.conf
node_kill $late STOP
for i in $first $other; do node_end "$i" && node_start "$i"; done
node_kill $late CONT
wait_for 30 ctl status || fail "no leader"
all_answer() { ctl status --json | jq -e '[.nodes[].reachable] | all'; }
wait_for 30 all_answer || fail "not all nodes answer"
ctl node drain "n$other" >said || fail "drain"
same "$(ctl status --json | jq -c .not_counting)" "[]" "replicas that do not count"

say "of two administrators who drain two nodes at once, one is refused"
ctl node resume "n$other" >/dev/null || fail "resume"
ctl node drain n1 >one 2>&1 &
one=$!
ctl node drain n2 >two 2>&1
wait $one
same "$(cat one two | grep -c 'can be stopped')" 1 "nodes that can be stopped"
