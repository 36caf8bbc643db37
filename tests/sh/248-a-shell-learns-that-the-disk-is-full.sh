#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# A shell ignores the result of close(2). On a full disk its redirection fails, or the text is saved: on a plain
# mount, a write-back mount and a guest, and also where a clone or a snapshot shares the old contents.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
tmpfs_mount cluster 600m # a snapshot needs 288 MiB beside the ballast and three segments
cluster_start 1
writeback_mount back && cluster_mount plain || fail "mount"
ctl cert add guest --subtree / >/dev/null && guest_mount guest || fail "mount a guest"
seq 100000 199999 >old
seq 200000 299999 >new
seq 1000000 1499999 >old_long
seq 2000000 2499999 >new_long
for mount in plain back guest; do cp old $mount/$mount.kept && sync $mount/$mount.kept || fail "write"; done
ctl snapshot take before >/dev/null || fail "snapshot"
for mount in plain back guest; do cp old $mount/$mount.own && : >$mount/$mount.empty && sync $mount || fail "write"; done
cp old_long plain/source && cp plain/source plain/clone || fail "clone"
dd if=old_long of=plain/clone bs=1M count=1 conv=notrunc,fsync status=none || fail "end the sharing of the first MiB"

free=$(df --output=avail -B 1M cluster | tail -n 1)
fallocate -l $((free - 40))M cluster/other || fail "fallocate"
refused() { ! dd if=new of=plain/filler bs=4k oflag=append,sync conv=notrunc status=none 2>/dev/null; }
wait_for 20 refused || fail "the disk is not full"

# Like a shell, it stops at the first write that fails, and ignores close.
save() {
    python3 -c 'import os, sys
for part in iter(lambda: os.read(0, 1 << 16), b""):
    while part: part = part[os.write(1, part):]' <"$1" >"$2" 2>errors
}
for mount in plain back guest; do
    say "$mount"
    save new $mount/$mount.empty # a mount that cannot ask the node in time learns from this
    save new $mount/$mount.empty && fail "a new text was accepted"
    grep -q "No space left" errors || fail "$(cat errors)"
    save new $mount/$mount.kept && fail "a text was accepted in place of one that a snapshot has"
    cmp old $mount/$mount.kept || fail "the old text is gone"
    save new $mount/$mount.own && cmp new $mount/$mount.own || fail "a text of the same size does not fit"
done
expect_fail cp new_long plain/clone -- "No space left"
cmp old_long plain/clone || fail "the old contents of a clone are gone"
