#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# Another program takes the last byte of a disk of 210 MiB. Removing a file gives its space back.
. "$(dirname "$0")/lib.sh"
need_fuse
disk_mount small 210
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
echo kept >mnt/kept && head -c 50000000 /dev/urandom >mnt/large && sync mnt/large || fail "write"
node=$(pgrep -f -- "raftfsd -c $T/small/store") || fail "no node"
# The node is stopped meanwhile, so that the ballast which it gives up is not taken too.
is_full() {
    kill -STOP "$node"
    [ ! -e small/store/n1/ballast ] || cat /dev/zero >>small/other
    kill -CONT "$node"
    grep disk-full small/store/n1.log
}
wait_for 30 is_full || fail "the disk is not full: $(df small)"

wait_for 30 rm mnt/large || fail "rm: $(tail -n 5 small/store/n1.log; du -am small)"
freed() { [ "$(du -sm small/store/n1/groups | cut -f 1)" -le 10 ]; }
wait_for 30 freed || fail "nothing was freed: $(tail -n 5 small/store/n1.log; du -am small)"
same "$(cat mnt/kept)" kept "what was not removed"
unmount "$T/mnt" || fail "unmount"
