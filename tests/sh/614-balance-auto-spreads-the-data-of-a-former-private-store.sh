#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# A cluster with all data in group 0 gets groups from `balance auto`, and from nothing else. A fourth node then takes its share.
. "$(dirname "$0")/lib.sh"
port=$(free_port 4)
mkdir files && for i in $(seq 20); do mkdir "files/$i" && head -c 100000 /dev/urandom >"files/$i/f"; done
embedded_mount m && await_level store && cp -r files m || fail "fill the store"
expect_fail raftfsctl -c store/client.conf balance auto -- "one node"
unmount m && wait_for 60 flock -n store true || fail "unmount"
raftfsctl init cluster --from store --nodes 3 --port "$port" >init.log || fail "init"
nodes_start 3
cluster_mount m || fail "mount"

say "no group is made while a node is missing, or unasked"
ctl node add "n4=127.0.0.1:$((port + 3))" --learner >add.log || fail "node add"
expect_fail ctl balance auto -- "need all nodes"
node_come 4 add "n4=127.0.0.1:$((port + 3))"
await_level cluster
expect_fail ctl balance -- "balance auto"
same "$(ctl status --json | jq '.groups | length')" 1 "groups"

say "a group that an interrupted command has left is used, but not one with a single copy"
ctl --timeout 60 group create --members n1 && ctl --timeout 60 group create || fail "group create"
same "$(ctl --timeout 60 balance auto --json | jq -r .balance.mode)" auto "the mode"
echo meanwhile | tee files/new >m/files/new || fail "write"
await_shards
same "$(ctl status --json | jq '.groups | length')" 6 "groups"
ctl balance --json >balance.log || fail "balance"
jq -e '[.balance.disks[].shards] | add == 3 * 256 and max < 256' balance.log || fail "the shards are not spread"

node_kill 1
cluster_mount other && diff -r files other/files || fail "the files"
