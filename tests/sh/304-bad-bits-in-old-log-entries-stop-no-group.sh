#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# An idle group flushes its store. After that, a bad bit in the same log entry of two nodes makes
# neither a suspect: the two alone start and serve. `dump wal` still reports the bad checksum.
. "$(dirname "$0")/lib.sh"
expect_damage
groups=0
cluster_start 3
ctl put 7:key "a value to be found in the log" || fail "put"
ctl put 7:later value || fail "put"

# Reads a copy, since the node runs. The state is applied and flushed once a `start` record covers it.
is_flushed() { # NODE
    rm -rf copy && cp -r "$T/cluster/n$1/wal" copy && raftfsctl dump wal --json copy | jq -se '
        first(.[] | select(.type == "entry" and (.says | contains("to be found"))) | .index) as $entry
        | any(.[]; .type == "start" and .index >= $entry)'
}
for i in 1 2; do wait_for 90 is_flushed $i || fail "n$i does not flush though it is idle"; done
for i in 1 2 3; do node_kill $i; done

for i in 1 2; do
    segment=$T/cluster/n$i/wal/0000000000000001.seg
    at=$(grep -obaF -m 1 "a value to be found" "$segment" | sed 's/:.*//; q')
    printf c | dd of="$segment" bs=1 seek="$at" conv=notrunc 2>/dev/null || fail "dd"
    expect_fail raftfsctl dump wal "$T/cluster/n$i" -- "has a bad checksum"
    node_start $i
done
wait_for 30 ctl status || { ctl status; fail "the two nodes do not serve"; }
same "$(ctl get 7:key)" "a value to be found in the log" "the value"
ctl put 7:new value || fail "put"
for i in 1 2; do
    grep -q "has bad data that is no longer needed" n$i.log || fail "n$i does not warn"
    grep -q "damaged gid=" n$i.log && fail "n$i is a suspect"
done
exit 0
