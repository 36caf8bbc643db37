#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/web cluster/survey
# One open status page, while nodes are drained, replaced, stopped and killed, and its browser's clock is wrong.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/browser.sh"
need_own_network
need_fuse

raftfsctl init "$T/cluster" --nodes 3 --groups 1 --port "$(free_port 3)" >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 3
await_shards
cluster_mount kv && chmod 755 kv && mkdir kv/limited && seq 10 >kv/numbers || fail "mount"
wait_for 20 setfattr -n raftfs.quota.files -v 4 kv/limited && ctl snapshot take one >/dev/null || fail "a quota and a snapshot"
printf 'input: /numbers\nmap: cat\n' >kv/jobs/first.job
browser_start
browse "http://127.0.0.1:$port/"
shows figures '3 of 3 nodes up 1 mount'
shows jobs '^first done'
shows snapshots-summary '^1 snapshot holds [0-9]'
is_dimmed() { [ "$(page 'getComputedStyle(document.querySelector("main")).opacity < 1')" = true ]; }
! is_dimmed || fail "new figures are dimmed"

say "a drained node is marked"
wait_for 60 ctl node drain n3 || fail "node drain"
shows nodes 'n3 .* drained$'
ctl node resume n3 >/dev/null || fail "node resume"

say "jobs and quotas follow the cluster after the node's sessions were evicted"
for session in $(ctl session list --json | jq '.[] | select(.name == "raftfsd jobs on node 1").session'); do
    ctl session evict "$session" >/dev/null 2>&1 || fail "session evict"
done
touch kv/limited/file
shows quotas '^/limited 50 %'
unmount "$T/kv" || fail "unmount"

say "a node that was replaced is forgotten"
node_kill 3
shows figures '2 of 3 nodes up'
node_come 4 replace n3 "n4=127.0.0.1:$(free_port)"
shows nodes 'n4 .* up for'
shows figures '3 of 3 nodes up'
lacks nodes 'n3 '

say "times of day are the node's, whatever the browser's clock says; a clock that jumps dims the figures until the next answer"
same "$(page '{ const real = Date.now; Date.now = () => real() + 864e7; document.dispatchEvent(new Event("visibilitychange")); health.innerText }')" \
    "Not up to date" "the headline on waking"
shows age '^as n1 saw it at [0-9]+:'
shows jobs '^first done .* ended [0-9]+ (s|minutes?) ago'

say "a page whose node hangs turns red, and stays so while the cluster fails"
node_kill 1 STOP
shows health '^n1 does not answer$'
shows age 'The last answer came at [0-9]'
same "$(page 'document.title + " " + health.className')" "n1 does not answer – raftfs down" "the title and the look"
is_dimmed || fail "old figures are not dimmed"
picture silent
node_kill 2
node_kill 4
node_kill 1 CONT

say "a node without a quorum does not know the mounts, the jobs, or what snapshots hold"
shows health '^Not available$'
same "$(page document.title)" "Not available – raftfs" "the title"
shows figures '1 of 3 nodes up'
shows snapshots-summary '^1 snapshot holds an unknown amount'
ctl status | grep -q '^1 snapshot holds an unknown amount' || fail "status: $(ctl status)"
ctl health | grep -q '^1 snapshot holds an unknown amount' || fail "health: $(ctl health)"
same "$(ctl status --json | jq .catalog.held_bytes)" null "held_bytes"
for part in mounts jobs quotas; do shows $part '^Not known'; done
shows figures '\? mounts \? jobs running'
picture outage
