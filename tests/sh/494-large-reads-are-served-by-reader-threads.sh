#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/kv cluster/node
# A node leaves large reads to its reader threads, also in a snapshot, and they give the right bytes. Small reads do not
# pay for that hand-over.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
await_level cluster
cluster_mount a || fail "mount"
bulk_reads() { ctl status --json | jq -e '.nodes[0].counters.bulk_reads'; }
reads_in_bulk() { # FILE EXPECTED
    before=$(bulk_reads)
    dd if="$1" bs=1M iflag=direct status=none | cmp - "$2" || fail "$1 is not $2"
    [ "$(bulk_reads)" -gt "$before" ] || fail "no bulk read of $1"
}

head -c 4M /dev/urandom >old && cp old new && cp old a/file && mkdir a/.snap/before || fail "write"
for file in new a/file; do
    dd if=old of=$file bs=5000 seek=400 count=30 conv=notrunc,fsync status=none || fail "overwrite $file"
done

dd if=a/file of=/dev/null bs=4k skip=600 count=8 iflag=direct status=none || fail "read"
same "$(bulk_reads)" 0 "bulk reads after small reads"
reads_in_bulk a/file new
reads_in_bulk a/.snap/before/file old
