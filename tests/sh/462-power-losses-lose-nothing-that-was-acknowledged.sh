#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# Each node has an ext4 of its own, and all three are shut down without a flush while a file is written. Nothing is lost,
# and nothing needs a repair. MKFS=mkfs.xfs tries another file system.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to mount file systems"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 1 >init.log || fail "raftfsctl init"
power_on() { mount -o loop "image$1" "cluster/n$1"; }
for i in 1 2 3; do
    truncate -s 3G image$i && "${MKFS:-mkfs.ext4}" -q image$i || fail "mkfs"
    mkdir -p cluster/n$i && mv cluster/n$i made && mkdir cluster/n$i || fail "mkdir"
    power_on $i 2>errors || skip "cannot mount a loop device: $(cat errors)"
    tmpfs="$tmpfs $T/cluster/n$i"
    rm -rf cluster/n$i/lost+found && cp -a made/. cluster/n$i && rm -r made && sync -f cluster/n$i || fail "cp"
done
nodes_start 3
await_shards
await_level cluster
cluster_mount mnt || fail "mount"
python3 "$top/tests/lib/page_load.py" load mnt/file copy stop >load.log 2>&1 &
load=$!
: >>copy.writes
has_written() { [ "$(stat -c %s copy.writes)" -gt "$1" ] || ! kill -0 $load; }
# FS_IOC_SHUTDOWN, with the flag NOLOGFLUSH.
power_off() {
    python3 -c 'import fcntl, os, struct, sys
for fd in [os.open(d, os.O_RDONLY) for d in sys.argv[1:]]: fcntl.ioctl(fd, 0x8004587D, struct.pack("I", 2))' "$@"
}

for round in $(seq "$(by_tier 2 100)"); do
    wait_for 120 has_written $(($(stat -c %s copy.writes) + $(by_tier 50 20))) || fail "the load has stalled in round $round"
    for i in 1 2 3; do node_kill $i STOP; done # or they would answer reads with the errors of their disks
    power_off cluster/n1 cluster/n2 cluster/n3 || fail "shutdown"
    for i in 1 2 3; do
        node_kill $i
        wait_for 30 umount cluster/n$i && power_on $i || fail "mount the disk of n$i again"
    done
    for i in 1 2 3; do node_start $i; done
    await_level cluster
    ctl check >check.out || fail "the replicas differ in round $round: $(cat check.out)"
    ! grep -E 'page-|damaged' n?.log || fail "round $round left damage"
done
: >stop
wait $load || fail "the load: $(cat load.log)"
cluster_mount other || fail "mount"
cmp copy other/file || fail "the file differs"
