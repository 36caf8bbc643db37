#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# Another program fills the disk of a follower, and also takes the ballast. The follower restarts. Every second file is
# removed. The follower gives their space back, and keeps the others intact.
: "${RAFTFS_FS:=ext4}"
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/disks.sh"
need_fuse
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
node_disk 3 1100 # large enough for side files
nodes_start 3
await_level cluster
cluster_mount mnt || fail "mount"
kib=${FILE_KIB:-2048}
n=$((65536 / kib))
head -c "${kib}K" /dev/urandom >photo
for i in $(seq $n); do dd if=photo of="mnt/$i" bs=2M conv=fsync status=none || fail "write"; done
await_level cluster # n3 has caught up

take_all() {
    sync -f disk3
    for size in 256M 16M 1M 64K; do
        while other=$(mktemp -p disk3) && fallocate -l $size "$other"; do :; done
    done
}
is_full() { take_all; [ ! -e disk3/n3/ballast ] && take_all; }
wait_for 90 is_full || fail "the disk is not full: $(du -am disk3/n3)"

node_kill 3
take_all 2>/dev/null
node_start 3
answers() { ctl status --json | jq -e '.nodes[] | select(.node == 3).reachable'; }
wait_for 30 answers || fail "n3 does not start on its full disk"

for i in $(seq 1 2 $n); do rm "mnt/$i" || fail "rm"; done
has_freed() { sync -f disk3 && [ "$(mib_available disk3)" -ge 26 ] && [ "$(du -sm disk3/n3/groups | cut -f 1)" -le 38 ]; }
wait_for 90 has_freed || fail "$(mib_available disk3) of 32 MiB are back: $(du -am disk3/n3)"

rm disk3/tmp.* && sync -f disk3
await_level cluster
ctl check >check.out || fail "the replicas differ: $(cat check.out)"
