#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node cluster/ctl cluster/survey
# Three full nodes get a fourth, and have space again. A command that places data by hand ends automatic placement.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/disks.sh"
need_fuse
balance() { ctl balance --json | jq -r ".balance | $1"; }

raftfsctl init cluster --nodes 3 --port "$(free_port 3)" >init.log || fail "init"
for i in 1 2 3; do node_disk "$i" 700; done
nodes_start 3
await_level cluster
await_shards
cluster_mount kv || fail "mount"
same "$(balance .mode)" auto "the mode of a new cluster"
old=$(fill_with_files kv/old 700)

say "a node that is too small is refused the shards of a command"
ctl node add "n4=127.0.0.1:$(free_port)" --learner >add.log || fail "node add"
node_disk 4 320
node_start 4
wait_for 30 ctl group create --gid 4 --members n4 || fail "group create"
same "$(balance .mode)" manual "the mode after group create"
wait_for 30 sh -c "raftfsctl -c cluster/admin.conf balance --json | jq -e '.balance.capacity'" || fail "no sizes"
expect_fail ctl group join 4 -- "n4 would get about"

say "with a larger disk it relieves the others"
mount -o remount,size=2000m disk4
is_advised() { ctl health | grep "after .raftfsctl balance auto"; }
wait_for 30 is_advised || fail "$(ctl health)"
ctl balance auto >balance.log && ctl rebalance >rebalance.log || fail "$(ctl status)"
offers_more() { [ "$(mib_available kv)" -ge $((old / 4)) ]; }
wait_for 90 offers_more || fail "$(df -m kv) $(ctl status)"
same "$(fill_with_files kv/new 20)" 20 "MiB written"
for n in $(seq 0 20 $((old - 2))); do cmp sample "kv/old/$((n / 64))/$n" || fail "file $n differs"; done

say "only a valid command that is no dry run switches to manual"
owner=$(ctl config --json | jq '.owners[0]')
expect_fail ctl shard move 0 9 -- "no group 9"
ctl shard move 0 "$owner" --dry-run >dry.log || fail "dry run"
same "$(balance .mode)" auto "the mode"
ctl shard move 0 "$owner" 2>&1 | grep -q "placement is manual" || fail "no notice"
same "$(balance .mode)" manual "the mode after a move that moves nothing"
