#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# Beside a writer that fills links of 20 Mbit/s, a new node is sent its state, and a node that was away catches up from
# the log. Nothing is sent twice.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/full_links.sh"
groups=0
more_conf="log-share 0" # or the log of so small a cluster would reach back to its start
full_cluster 4
write() { head -c "$1M" /dev/urandom | dd of="kv/$2" bs=1M iflag=fullblock conv=fsync status=none || fail "write"; }
has_caught_up() { ctl status --json | jq -e ".groups[0] | .commit - (.members[] | select(.node == $1) | .applied) < 32"; }
start_and_catch_up() { node_start "$1" && wait_for 150 has_caught_up "$1" && wait_for 150 health; }

say "a state transfer"
mib=$(by_tier 10 48)
write "$mib" first
ctl node add "$(net_node 4)" --learner >add.log || fail "node add"
log_is_cut() { ctl status --json | jq -e '[.groups[0].members[] | select(.node < 4) | .first] | min > 1'; }
wait_for 60 log_is_cut || fail "the log is not cut"
beside_writer "state transfer" $((mib * 1024)) start_and_catch_up 4
size=$(sed -n 's/.*snapshot-start .* bytes=//p' n?.log | sort -n | tail -n 1)
[ -n "$size" ] || fail "no state was transferred"
has_grown_by snapshot_bytes_sent $((size / 1024)) || fail "the state was sent twice"

say "from the log"
wait_for 20 ctl leader move n1 || fail "n1 does not lead"
node_end 3
write 2 second
beside_writer "catching up" 2048 start_and_catch_up 3
wait_for 60 ctl check || fail "the replicas differ: $(ctl check)"
