#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data cluster/node
# On the default cluster, leaders answer a mount's reads of a large file under its lease, without asking the other
# nodes, and still show what another mount has just written. The kernel may keep enough in flight for a slow network.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
wait_for 60 ctl rebalance --dry-run || fail "the groups get no shards"
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
leased() { ctl status --json | jq -e '[.nodes[].counters.leased_reads | numbers] | add'; }
# A page in each of 8 stripes, which lie in different groups.
write_pages() {
    for stripe in 1 2 3 4 5 6 7 8; do
        echo "$1" | dd of=a/file bs=4k seek=$((stripe * 4096)) conv=notrunc,sync status=none || return 1
    done
}
read_pages() {
    for stripe in 1 2 3 4 5 6 7 8; do
        page=$(dd if=b/file bs=4k skip=$((stripe * 4096)) count=1 iflag=direct status=none | tr -d '\0')
        same "$page" "$1" "the page in stripe $stripe"
    done
}
all_are_leased() {
    before=$(leased) && read_pages "$1" && [ $(($(leased) - before)) -ge 8 ]
}

for text in old new; do
    write_pages $text || fail "write"
    read_pages $text
    wait_for 30 all_are_leased $text || fail "reads still wait for a read point"
done

setting=/sys/class/bdi/$(mountpoint -d b)/read_ahead_kb
[ ! -w "$setting" ] || [ "$(cat "$setting")" -ge 8192 ] || fail "the kernel reads ahead by $(cat "$setting") KiB"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
