#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/setup cluster/ctl cluster/node
# init and node add take a list of disks. The cluster survives the machine that has most of them, and df shows all.
. "$(dirname "$0")/lib.sh"
need_fuse
port=$(free_port 6)
mkdir a b c d e f
expect_fail raftfsctl init wrong --node "n1=127.0.0.1:$port,a" -- "expected an absolute path"
expect_fail raftfsctl init wrong --node "n1=127.0.0.1:$port,$T/a,$T/a/" -- "the same directory"
expect_fail raftfsctl init wrong --node "n1=127.0.0.1:65535,$T/a,$T/b" -- "begin with lower ones"
expect_fail raftfsctl init wrong --node "n1=127.0.0.1:$port,$T/a,$T/none" -- "mount the disk"
expect_fail raftfsctl init wrong --node "n1=127.0.0.1:$port,$T/a,$T/b" --node "n2=127.0.0.2:$port" -- "takes an id"

say "three machines with ten disks"
raftfsctl init cluster --groups 6 --shards 12 --node "n1=127.0.0.1:$port,$T/a,$T/b,$T/c,$T/d,$T/e,$T/f" \
    --node "n7=127.0.0.2:$port,$T/a,$T/b" --node "n9=127.0.0.3:$port,$T/a,$T/b" >init.log || fail "init"
grep -qx "machine-nodes 6" cluster/n6.conf || fail "the processors are not divided"
for i in $(seq 10); do node_start "$i"; done
ctl health --wait=90 >health 2>waiting || fail "$(cat health)"
await_shards
[ "$(find f/n6/groups -mindepth 1 -maxdepth 1 | wc -l)" -gt 1 ] || fail "a learner has no data: $(ctl status)"
cluster_mount kv && echo hello >kv/file || fail "mount"
avail() { df --output=avail -B 1M "$1" | tail -n 1; }
holds_more_than_a_disk() { [ "$(avail kv)" -gt "$(avail a)" ]; }
wait_for 10 holds_more_than_a_disk || fail "$(df kv a)"

say "a further disk joins the zone of its machine"
mkdir g
add() { ctl node add "n11=127.0.0.1:$other,$T/g" "$@" >add.log || fail "node add"; }
other=$(free_port)
add --learner
node_start 11
add
grep -q "Its zone has enough votes" add.log || fail "$(cat add.log)"
is_well() { [ "$(health)" = well ]; }
wait_for 30 is_well || fail "$(ctl health)"

say "the largest machine fails"
for i in 1 2 3 4 5 6 11; do node_kill "$i"; done
cluster_mount second && cp second/file second/copy || fail "no service: $(ctl health)"
raftfsctl rescue cluster/n1.conf rescued 2>&1 | grep -q "^n1 has\|shard 0 is lost" || fail "rescue does not find the data"
