#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node cluster/kv cluster/backup
# The only node has damaged blocks that an early release stored inline. After the upgrade they can be written to,
# backed up and removed in spite of a snapshot, and the node never ends.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/flip_page.sh"
need_fuse
need_release "$(by_tier d97c76f 1709617a)"
page() { dd if="$1" bs=4096 skip="$2" count=1 iflag=direct status=none; }
flushes() { find cluster/n1/groups -name '*.blob' | wc -l; }
flush() {
    count=$(flushes)
    while [ "$(flushes)" = "$count" ]; do head -c 4M /dev/zero >>older/filler || fail "fill the store"; done
}

PATH=$released
cluster_start 1
cluster_mount older || fail "mount"
head -c 1M /dev/urandom >data
mkdir older/dir && cp data older/dir/file || fail "cp"
flush
for at in 100000 300000; do damage cluster/n1 data $at; done
rm older/filler && unmount older || fail "unmount"

say "a write-back mount writes to a lost block under a snapshot"
node_end 1
PATH=$present
node_start 1
wait_for 60 ctl snapshot take before || fail "snapshot"
cluster_mount mnt -o writeback || fail "mount"
page mnt/dir/file 0 | cmp -n 4096 - data || fail "a sound block"
expect_fail page mnt/dir/file 70 -- "Input/output error"
echo sound >mnt/dir/other && dd if=data of=mnt/dir/file bs=4096 seek=20 count=1 conv=notrunc status=none &&
    sync mnt/dir/file mnt/dir || fail "write"
page mnt/dir/file 20 | cmp -n 4096 - data || fail "the written page"
expect_fail page mnt/dir/file 21 -- "Input/output error"
expect_fail page mnt/.snap/before/dir/file 20 -- "Input/output error"

say "the snapshot alone has the loss once the file is removed"
rm mnt/dir/file && sync mnt/dir || fail "rm"
wait_for 60 ctl backup live || fail "the live files have gaps: $(ctl backup live 2>&1)"
! ctl backup --snapshot before kept >out 2>&1 && grep -q "lost data in /.snap/before/dir/file," out ||
    fail "the backup of the snapshot: $(cat out)"
ctl snapshot remove before >/dev/null && ctl backup live >/dev/null || fail "remove the snapshot"
wait_for 60 health || fail "health: $(ctl health)"
same "$(cat mnt/dir/other)" sound "another file"
