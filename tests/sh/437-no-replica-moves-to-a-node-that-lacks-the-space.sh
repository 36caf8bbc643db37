#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# rebalance and node remove move no replica to a node whose disk is nearly full, and say so.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
ctl health --wait=60 >/dev/null 2>&1 || fail "not well"
await_shards
cluster_mount m || fail "mount"
for i in $(seq 24); do
    mkdir "m/$i" && head -c 500000 /dev/urandom >"m/$i/file" || fail "write"
done
unmount m || fail "unmount"
on_n4() { ctl status --json | jq '[.groups[] | select(.gid > 0) | .members[] | select(.node == 4)] | length'; }

ctl node add "n4=127.0.0.1:$(free_port)" --learner >/dev/null || fail "node add"
mv cluster/n4 n4 && tmpfs_mount cluster/n4 400M && cp -a n4/. cluster/n4 || fail "a small disk"
node_start 4
ctl node promote n4 >/dev/null || fail "promote"
is_nearly_full() {
    health | grep "^n4: its disk" && return
    head -c 10M /dev/zero >>cluster/n4/other
    return 1
}
wait_for 30 is_nearly_full || fail "$(ctl health)"
head -c 10M /dev/zero >>cluster/n4/other # clear of the limit, whatever n4 deletes
# health asks n4 itself. The planner knows only its last report.
planner_skips_n4() { ctl rebalance --dry-run >said 2>&1 && grep "n4 lacks the space" said; }
planner_accepts_n4() { ctl rebalance --dry-run >said 2>&1 && ! grep "lacks the space" said; }

say "n4 has too little space"
wait_for 30 planner_skips_n4 || fail "rebalance --dry-run: $(cat said)"
ctl --timeout 20 rebalance >said 2>&1 && grep -q "n4 lacks the space" said || fail "rebalance: $(cat said)"
expect_fail ctl node remove n3 -- "n4 lacks the space"
same "$(on_n4)" 0 "replicas on n4"

say "it has enough"
rm cluster/n4/other
wait_for 30 health || fail "$(ctl health)"
wait_for 30 planner_accepts_n4 || fail "rebalance --dry-run: $(cat said)"
ctl rebalance >said 2>&1 && ! grep "lacks the space" said || fail "rebalance: $(cat said)"
ctl node remove n3 >/dev/null || fail "node remove"
same "$(on_n4)" 3 "replicas on n4"
