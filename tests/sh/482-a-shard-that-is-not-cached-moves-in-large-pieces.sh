#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A shard moves whole although each piece must wait for the disk. Its pages are written once.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/slow_disk.sh"
need_fuse
raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port 1)" --shards 1 --groups 1 >init.log || fail "raftfsctl init"
sed -i '/^balance /d' cluster/n1.conf
nodes_start 1
await_shards
{ ctl group create --gid 2 && ctl group join 2; } >/dev/null || fail "make group 2"
cluster_mount mnt || fail "mount"

move() {
    to=$(ctl config --json | jq '3 - .owners[0]')
    ctl --timeout 60 shard move 0 "$to" || fail "shard move"
}
# The store shares a file with the log. On a busy machine the pieces of one move may be too small for that.
is_written_once() { : >began && move && find "cluster/n1/groups/$to" -name '*.pages' -links +1 -newer began | grep -q .; }

head -c 2M /dev/urandom >small && cp small mnt || fail "write the small file"
: >disk/slow
move
rm disk/slow
grep -q thread disk/reads || fail "no piece has waited for the disk"

head -c 32M /dev/urandom >large && cp large mnt || fail "write the large file"
unmount mnt
wait_for 120 is_written_once || fail "all pieces were written twice"
cluster_mount mnt || fail "mount again"
cmp small mnt/small && cmp large mnt/large || fail "a file has changed"
