#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# What files held that were removed is free a little later, also where nobody writes any more.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount mnt || fail "mount"
echo kept >mnt/kept || fail "write"
size() { du -sm store/n1/groups | cut -f 1; }
for i in 1 2; do head -c 100000000 /dev/urandom >mnt/large$i || fail "write"; done
sync mnt/large2
[ "$(size)" -ge 150 ] || fail "200 MB take $(size) MiB only"
rm mnt/large* || fail "rm"
small() { [ "$(size)" -le 20 ]; }
wait_for 60 small || fail "$(size) MiB are still taken"
same "$(cat mnt/kept)" kept "what was not removed"
unmount "$T/mnt" || fail "unmount"
