#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/node cluster/backup
# Pages are damaged on one or two of three nodes. A backup and a reader get the right bytes, and the cluster is well
# after a scrub. A page whose only good copy is on a node that is down is lost until that returns.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/flip_page.sh"
need_fuse
raftfsctl init cluster --nodes 3 --shards 16 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
for i in 1 2 3; do echo 'scrub-rate 500' >>"cluster/n$i.conf"; done
nodes_start 3
await_level cluster
cluster_mount mnt || fail "mount"
head -c 3M /dev/urandom >data # a store writes its first MiB at once, and may keep the last in memory
cp data mnt/file && unmount mnt || fail "cp"

say "a backup reads a page that two nodes have damaged, whichever it asks"
for i in 1 2; do damage cluster/n$i data 200000; done
for i in 2 3; do damage cluster/n$i data 300000; done
for i in 1 3; do damage cluster/n$i data 400000; done
ctl backup backups >backup.out 2>&1 || fail "backup: $(cat backup.out)"
raftfsctl backup verify backups | grep -q whole || fail "the backup is not whole"
grep -q page-repaired n1.log n2.log n3.log || fail "the backup has met no damage"

say "so does a mount"
damage cluster/n1 data 600000
damage cluster/n2 data 900000
for i in 1 2; do
    wait_for 20 ctl leader move n$i || fail "leader move"
    cluster_mount mnt || fail "mount"
    cmp data mnt/file && unmount mnt || fail "the file, from n$i"
done
ctl scrub >scrub.out || fail "scrub: $(cat scrub.out)"
await_level cluster
! grep -E 'page-lost|damaged gid=' n1.log n2.log n3.log || fail "a node did more than repair pages"

[ "$(by_tier short long)" = long ] || exit 0 # the nodes wait ten seconds for the third
say "the only good copy is away"
for i in 1 2; do damage cluster/n$i data 700000; done
node_kill 3
cluster_mount mnt || fail "mount"
expect_fail cat mnt/file -- "Input/output error"
ctl health >health.out
grep -q 'start the nodes that are down' health.out && grep -q ' /file,' health.out || fail "health: $(cat health.out)"
node_start 3
wait_for 60 health || fail "health: $(ctl health)"
cmp data mnt/file || fail "the file"
