#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# All nodes start twice while their stores cannot be opened for read errors. Once these have passed, every value is back.
groups=0
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/slow_disk.sh"
. "$top/tests/lib/flip.sh"
restart() { for i in 1 2 3; do node_kill $i && : >"n$i.log" && node_start $i; done; }
cluster_start 3
await_level cluster
head -c 1000000 /dev/urandom >million
for k in $(seq 18); do value "$k" | ctl put "7:k$k" - || fail "put"; done # so much that the log is cut
for i in 1 2 3; do wait_for 30 has_maps "cluster/n$i/groups/0" || fail "n$i has flushed nothing"; done

echo ".sst 0 1000000000" >disk/unreadable
for round in 1 2; do
    restart
    for i in 1 2 3; do
        wait_for 30 grep -q 'the state store is not readable' "n$i.log" || fail "n$i says nothing in round $round"
    done
done
rm disk/unreadable
restart
for k in $(seq 18); do wait_for 60 has_value "$k" "7:k$k" || fail "k$k is lost"; done
