#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/survey
# The leader's link falls to 5 Mbit/s. It lets another node lead, health and the metrics name it, and a writer sees no error.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/full_links.sh"
command -v curl >/dev/null || skip "no curl"
more_conf='http 127.0.0.1:7080'
full_cluster 3
slow=$(leader)
head -c 2M /dev/urandom >data
limit_link "n$slow" 5

copy_and_see_hand_over() {
    cp data kv/file && cmp data kv/file || fail "the copy has failed"
    grep -q 'slow part=slow_link' "n$slow.log" && [ "$(leader)" != "$slow" ]
}
wait_for 120 copy_and_see_hand_over || fail "n$slow still leads"
same "$(grep -l 'slow part=slow_link' n?.log)" "n$slow.log" "the nodes that blame their link"

say "once it has caught up, the verdict is only a notice"
unlimit_link "n$slow"
is_well() { health >findings; }
wait_for 30 is_well || fail "health says: $(cat findings)"
grep -q "^n$slow: its network link carries only .* Mbit/s, against .* check its cable" findings ||
    fail "health says: $(cat findings)"
ctl status | grep -q "^n$slow: its network link" || fail "status says: $(ctl status)"
has_metric() { $(ns_exec "n$slow") curl -sf http://127.0.0.1:7080/metrics | grep -qx 'raftfs_slow_part{part="slow_link"} 1'; }
wait_for 10 has_metric || fail "the metrics do not show it"
