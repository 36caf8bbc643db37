#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# weed.sh - fills the disks of three nodes with files of 4 MiB and removes every second one, ten times. Prints how soon
# each disk has 80 % of their space back; the goal is a minute. Asserts nothing. Needs root, and about four times MIB on the disk.
#
#   [MIB=2048] [ROUNDS=10] [RAFTFS_FS=ext4] [RTT_US=1000] [SYNCS='fast slow'] sh tests/bench/weed.sh
#
# MIB is about what the files take. Slow syncs take 10 ms longer.
export RTT_US="${RTT_US-1000}" RAFTFS_FS="${RAFTFS_FS:-ext4}"
if [ $# -eq 0 ]; then
    for syncs in ${SYNCS:-fast slow}; do sh "$0" "$syncs" || exit; done
    exit
fi
syncs=$1
. "$(dirname "$0")/../lib/bench.sh"
. "$top/tests/lib/disks.sh"
. "$top/tests/lib/slow_disk.sh"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
for i in 1 2 3; do node_disk $i $((${MIB:-2048} + 460)); done # with the log, the ballast and the reserve
nodes_start 3
await_level cluster
cluster_mount mnt && mkdir mnt/files || fail "mount"
[ "$syncs" = fast ] || : >disk/slow-sync
head -c 4M /dev/urandom >photo

n=1000000
fill() {
    while dd if=photo of=mnt/files/$n bs=4M conv=fsync status=none 2>errors; do n=$((n + 1)); done
    grep -q "No space left" errors || fail "$(cat errors)"
    rm -f mnt/files/$n
}
# The disks hold the same, but one may not have flushed it yet.
least_available() { for i in 1 2 3; do mib_available disk$i; done | sort -n | head -n 1; }

for round in $(seq "${ROUNDS:-10}"); do
    fill
    sleep 3 # the followers catch up, and flush
    before=$(least_available)
    printf '%s\n' mnt/files/* | awk 'NR % 2' >victims
    removed=$(($(wc -l <victims) * 4)) began=$(now)
    xargs rm <victims || fail "rm"
    while back=$((($(least_available) - before) * 100 / removed)) seconds=$(since "$began") && [ $back -lt 80 ] && [ "${seconds%.*}" -lt 120 ]; do
        sleep 0.5
    done
    echo "$RAFTFS_FS, $syncs syncs, round $round: $back % of $removed MiB are back after $seconds s"
    wait_for 60 dd if=photo of=mnt/files/$n bs=4M conv=fsync || fail "writes still fail"
done
