#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# A cluster whose files are as 0.5.0 made them, with one client.key for all machines, gives up that key.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/directories.sh"
raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port)" >init.log && rm cluster/machine-n1.* || fail "init"
ctl cert add ops --admin >cert.log && ctl cert add laptop >cert.log || fail "cert add"
nodes_start 1
await_level cluster
for k in 2 3 4; do
    ctl node add "n$k=127.0.0.$k:$(free_port)" --learner >add.log && rm cluster/machine-n$k.* || fail "node add"
done
mv cluster/ca.key . || fail "mv"
send second ops
send two n2
send three n3
mv ca.key cluster || fail "mv"
same "$(keys_of two)" "client.key n2.key" "the keys of an old machine"
start_at three 3

say "without ca.key, a bundle has the shared key and says so"
mv cluster/ca.key . && ctl bundle n4 2>&1 >bundle | grep "shared client.key" && mv ca.key cluster || fail "bundle"
send four n4
same "$(keys_of four)" "machine-n4.key n4.key" "the keys of a bundle that was made with ca.key"

say "the shared key is only named"
mount_with kv -o conf="$T/cluster/client.conf" || fail "mount"
ctl node remove n2 >remove.log 2>&1 && has_access two || fail "node remove"
grep -A 1 "client.key (shared): raftfsctl cert replace client" remove.log | grep -q "$T/kv" || fail "its user is not named"

say "machines change to keys of their own, and a mount keeps its open files"
exec 3>kv/file
for _ in new existing; do ctl cert add machine-n1 >cert.log || fail "cert add"; done
expect_fail ctl bundle machine-n9 -- "no node or client"
send cluster machine-n1
send three machine-n3
expect_restart
raftfs --restart kv 3>&- && ctl cert revoke client || fail "restart, revoke"
is_locked_out two && has_access three && has_access cluster || fail "the shared key is not retired"
echo text | timeout 60 dd conv=fsync >&3 || fail "the mount is locked out"
exec 3>&-

say "these are revoked with their nodes"
ctl node remove n3 n4 >remove.log 2>&1 && is_locked_out three && is_locked_out four || fail "node remove"

say "the list has the certificates that lie beside a node"
ops() { at second raftfsctl -c "$T/cluster/ops.conf" "$@"; }
wait_for 30 ops cert revoke laptop && is_locked_out cluster laptop || fail "revoke"
