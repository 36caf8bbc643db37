#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/client fs/data
# A mount reads a large file from the follower on its machine, and never gets old data. It reads from the leader while
# that node is down or hangs, and returns afterwards.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/namespaces.sh"
need_fuse
groups=0
net_make 3
net_cluster_init 3
nodes_start 3
net_mount far || fail "mount far"
node=$(($(leader) % 3 + 1))

received() { ip -n "$net_tag.n$node" -s -j link show eth0 | jq -e '.[0].stats64.rx.bytes'; }
rewrite() {
    head -c 2M /dev/urandom >expected || fail "random data"
    dd if=expected of=far/file bs=1M conv=notrunc,fsync status=none || fail "write"
}
check() { dd if="near/$1" bs=1M iflag=direct status=none | cmp - expected || fail "$1 is wrong"; }
is_local() {
    before=$(received)
    check "$1"
    [ $(($(received) - before)) -lt 400000 ]
}

say "the node starts after the mount"
node_kill $node
rewrite
net_mount_on "n$node" near || fail "mount near"
check file
node_start $node
wait_for 60 is_local file || fail "the file crosses the network"

say "each change is seen at once, also through the page cache"
for _ in $(seq "$(by_tier 3 100)"); do
    rewrite
    cmp near/file expected || fail "old data"
done

say "the node hangs, and then lags"
node_kill $node STOP
rewrite
check file
node_kill $node CONT
wait_for 60 is_local file || fail "the reads do not return"

say "a snapshot"
wait_for 60 mkdir far/.snap/now || fail "no snapshot"
wait_for 60 is_local .snap/now/file || fail "the snapshot crosses the network"
