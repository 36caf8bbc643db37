#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# transfer.sh - a node with an empty disk joins beside a writer. Prints, asserts nothing.
#
#   sh tests/bench/transfer.sh [MIB] [WRITERS]     default 2048 MiB of files, 1 client that puts 64 KiB
#
# Prints the number of transfers (goal: one), and their speed at the highest snapshot-rate against a
# copy of the leader's store over TLS beside the same writer (goal: at least half). Needs about six
# times MIB on the disk.
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
mib=${1:-2048}
writers=${2:-1}
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
for i in 1 2 3; do echo "snapshot-rate 1000" >>cluster/n$i.conf; done
nodes_start 3
cluster_mount mnt || fail "mount"
head -c 32M /dev/urandom >data
for i in $(seq $(((mib + 31) / 32))); do cp data "mnt/$i" || fail "fill"; done
unmount mnt
store=cluster/n$(leader)/groups/0
sync

echo "load $(cut -d' ' -f1 /proc/loadavg)"
while [ ! -e stop ]; do kvbench "$T/cluster/client.conf" put "$writers" 1 65536 || exit 1; done >written &
writer=$!
kill_at_end "$writer"

mkdir links copy
wait_for 20 cp -lf "$store"/*.sst "$store"/*.pages links || fail "cannot link the files of $store"
copied=$(du -sb links | cut -f 1)
began=$(now)
tlscopy cluster/n1.crt cluster/n1.key links copy || fail "tlscopy"
copy_seconds=$(since "$began")
rm -r links copy
sync

: >n4.log
{
    wait_for 120 grep -q snapshot-receive n4.log || exit 1
    began=$(now)
    wait_for 36000 grep -q snapshot-installed n4.log && since "$began"
} >seconds &
watch=$!
kill_at_end "$watch"
node_come 4 add "n4=127.0.0.1:$(free_port)"
wait $watch || fail "n4 got no snapshot"
: >stop
wait $writer || fail "kvbench"

sent=$(sed -n 's/.*snapshot-installed.* bytes=\([0-9]*\).*/\1/p' n4.log | head -n 1)
echo "transfers: $(grep -c snapshot-installed n4.log) (goal: 1)"
echo "the writer: $(cut -f 2 written | median) puts/s of 64 KiB"
awk -v sent="$sent" -v s="$(cat seconds)" -v copied="$copied" -v c="$copy_seconds" 'BEGIN {
    printf "transfer: %.0f MB in %.2f s, %.0f MB/s\n", sent / 1e6, s, sent / 1e6 / s
    printf "TLS copy: %.0f MB in %.2f s, %.0f MB/s\n", copied / 1e6, c, copied / 1e6 / c
    printf "ratio: %.2f (goal: at least 0.5)\n", sent / s / (copied / c) }'
