#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# Another program takes the last byte of a disk of 200 MiB. Removing a file gives its space back.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 200m
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
echo kept >mnt/kept && head -c 50000000 /dev/urandom >mnt/large && sync mnt/large || fail "write"
head -c 1000000000 /dev/zero >small/other 2>errors && fail "1 GB went into 200 MB"

wait_for 30 rm mnt/large || fail "rm: $(tail -n 5 small/store/n1.log; du -am small)"
freed() { [ "$(du -sm small/store/n1/groups | cut -f 1)" -le 10 ]; }
wait_for 30 freed || fail "nothing was freed: $(tail -n 5 small/store/n1.log; du -am small)"
same "$(cat mnt/kept)" kept "what was not removed"
unmount "$T/mnt" || fail "unmount"
