#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# heal.sh - of five nodes one is killed for good, beside a writer: how long until all data has three
# replicas again, and how many bytes are sent for it against the fewest possible. Fails if anything is
# lost.
#
#   sh tests/bench/heal.sh [MB [SECONDS]]     default 300 MB of files and a heal-after of 5 s
#
# The fewest: what the dead node's replicas held. They are read back with a second node stopped.
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
mb=${1:-300}
after=${2:-5}
status() { ctl status --json | jq -er "$1"; }
is_healed() { ctl health | grep -q "n2: healing is done"; }
# Of the nodes that stay.
received() { status '[.nodes[] | select(.node != 2).counters.snapshot_bytes_received] | add'; }

raftfsctl init cluster --nodes 5 --port "$(free_port 5)" >init.log || fail "init"
sed -i "s/^heal-after .*/heal-after ${after}s/" cluster/n?.conf
echo "log-share 0" | tee -a cluster/n?.conf >/dev/null # a log from the start would stand in for snapshots
nodes_start 5
await_shards
cluster_mount mnt || fail "mount"
began=$(now)
for i in $(seq $(((mb + 3) / 4))); do
    head -c 4000000 /dev/urandom | tee "mnt/$i" | cksum >>written || fail "write"
done
sync mnt/*
wrote=$(since "$began")
lost=$(status '[.groups[] | select(.gid > 0 and any(.members[]; .node == 2)).bytes] | add')
before=$(received)

put_until_stop &
writer=$!
began=$(now)
node_kill 2
wait_for $((after + 60 + mb / 5)) is_healed || fail "not healed: $(ctl health)"
took=$(since "$began")
touch stop
wait $writer || fail "a write failed"
sent=$(($(received) - before))
status '[.groups[] | select(.gid > 0).voters_up == 3] | all' >/dev/null || fail "not three replicas"

ctl node drain n3 >/dev/null || fail "drain"
node_kill 3
unmount mnt || fail "unmount"
cluster_mount mnt || fail "mount"
for i in $(seq $(((mb + 3) / 4))); do cksum <"mnt/$i"; done | cmp -s - written || fail "files differ"
while read -r n; do same "$(ctl get "9:k$n")" "value-$n" "acknowledged write $n"; done <acknowledged
awk -v took="$took" -v after="$after" -v wrote="$wrote" -v lost="$lost" -v sent="$sent" -v mb="$mb" \
    -v puts="$(wc -l <acknowledged)" 'BEGIN {
    printf "three replicas again %.1f s after heal-after, %.2f x the time that writing the %d MB took\n", took - after, (took - after) / wrote, mb
    printf "the dead node held %.0f MB; the others received %.0f MB, %.2f x that\n", lost / 1e6, sent / 1e6, sent / lost
    printf "nothing lost: all files, and %d puts that were acknowledged meanwhile\n", puts }'
