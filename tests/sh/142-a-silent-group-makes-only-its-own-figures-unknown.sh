#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/web cluster/survey
# No replica of a group answers. If it has no shards, the status page still reads the files. Else what it holds is unknown.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v curl >/dev/null || skip "no curl"
raftfsctl init "$T/cluster" --nodes 3 --groups 1 --shards 2 --port "$(free_port 3)" >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 3
await_shards
cluster_mount kv && chmod 755 kv && mkdir kv/limited || fail "mount"
wait_for 20 setfattr -n raftfs.quota.files -v 4 kv/limited && ctl snapshot take one >/dev/null || fail "a quota and a snapshot"
wait_for 20 ctl group create --gid 2 --members n3 || fail "group create"
page_has() { curl -sf "http://127.0.0.1:$port/page.json" | jq -e "$1"; }

say "a group without shards hides no quota, job or mount"
node_kill 3
wait_for 40 page_has 'any(.health.findings[]; .kind == "unused-group")' || fail "the page does not miss the group"
touch kv/limited/file || fail "touch"
wait_for 40 page_has '.quotas.quotas[0].files == 2 and .jobs.count == 0 and .mounts.count == 1' ||
    fail "the page has $(page_has '{quotas, jobs, mounts}')"
unmount "$T/kv" || fail "unmount"

say "the figures of a group with shards are unknown, and so is what the snapshots hold"
node_start_and_meet 3
wait_for 40 ctl group join 2 && await_shards || fail "group join"
node_kill 3
lists_snapshots() { ctl snapshot list --json >list.json; }
others_lead() { ctl status --json | jq -e '.groups[0].quorum and .groups[1].quorum'; }
wait_for 40 others_lead && wait_for 40 lists_snapshots || fail "snapshot list"
same "$(jq .held_bytes list.json) $(ctl status --json | jq -c '.groups[] | select(.gid == 2) | [.shards, .bytes, .requests_per_s]')" \
    "null [null,null,null]" "what is held, and the group's figures"
