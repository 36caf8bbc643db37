#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/web cluster/node
# What a node reads for its status page counts neither among a group's requests nor among the clients' messages.
. "$(dirname "$0")/lib.sh"
command -v curl >/dev/null || skip "no curl"
raftfsctl init "$T/cluster" --nodes 1 --groups 0 --port "$(free_port)" >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 1
cluster_mount kv || fail "mount"
jobs=100
for i in $(seq $jobs); do echo 'inptu: /' >"kv/jobs/typo$i.job"; done 2>/dev/null
unmount "$T/kv" || fail "unmount"

counted() { ctl status --json | jq -r '[.nodes[0].counters | .reads, .client_requests] + [.groups[0].requests] | @sh'; }
has_read_all() { curl -sf "http://127.0.0.1:$port/jobs.json" | jq -e ".states.failed == $jobs"; }
read -r reads messages requests <<END
$(counted)
END
wait_for 30 has_read_all || fail "the page lacks jobs"
read -r reads_now messages_now requests_now <<END
$(counted)
END
reads=$((reads_now - reads))
[ $((reads - (requests_now - requests))) -ge $jobs ] || fail "of $reads reads, $((requests_now - requests)) count as requests"
[ $((messages_now - messages)) -lt "$reads" ] || fail "$reads reads make $((messages_now - messages)) messages"
