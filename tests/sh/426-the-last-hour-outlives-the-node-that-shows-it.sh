#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/web
# The graphs of the status page are still there after its node was killed.
. "$(dirname "$0")/lib.sh"
port=$(free_port 2)
raftfsctl init "$T/cluster" --nodes 1 --port "$port" >init.log || fail "raftfsctl init"
echo "http 127.0.0.1:$((port + 1))" >>cluster/n1.conf
nodes_start 1
hour() { curl -s --noproxy '*' "http://127.0.0.1:$((port + 1))/history.json"; }
has_peak() {
    head -c 200000 /dev/zero | ctl put 7:key -
    hour | jq -e '.received_bytes_per_s | max | select(. > 10000)' >peak
}
shows_peak() { hour | jq -e --argjson peak "$(cat peak)" '.received_bytes_per_s | index($peak)'; }
wait_for 60 has_peak || fail "the writes do not show"
node_kill 1
node_start 1
wait_for 20 shows_peak || fail "the peak is gone"
