#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey cluster/backup
# A cluster that gets its files from elsewhere claims no backup of them, and is not well while it is being restored.
. "$(dirname "$0")/lib.sh"
need_fuse
says() { raftfsctl -c "cluster/$1.conf" health >health; grep -q "$2" health; }

say "the backup of a private store is not that of the cluster that is made from it"
embedded_mount m || fail "mount"
head -c 3000000 /dev/urandom >large && cp large m || fail "write"
is_noted() { raftfsctl -c store/client.conf backup - >all && raftfsctl -c store/client.conf health | grep "last backup"; }
wait_for 20 is_noted || fail "the store does not know of its backup"
unmount m && wait_for 20 flock -n store true || fail "unmount"
raftfsctl init cluster --nodes 1 --port "$(free_port)" --from store >init.log || fail "init --from"
nodes_start 1
ctl health --wait=60 >health 2>/dev/null
says_well health || fail "health: $(cat health)"
node_end 1
rm -r cluster n1.log

say "a restore that has got half of its input"
cluster_start 3
ctl health --wait=60 >/dev/null 2>&1 || fail "not well"
ctl cert add reader --read-only >/dev/null && ctl group create --gid 9 --members n3 >/dev/null || fail "prepare"
ctl backup of-nothing >/dev/null || fail "backup"
mkfifo pipe
ctl restore - <pipe >restore.log 2>&1 &
restore=$!
exec 3>pipe
head -c 1500000 all >&3
for conf in admin client reader n1; do
    wait_for 20 says $conf "being restored" || fail "with $conf.conf: $(cat health)"
    same "$(head -n 1 health)" "not serving" "the first line with $conf.conf"
done
expect_fail ctl health --wait=1 -- "not back"

say "a dead group without files does not hide that"
node_kill 3
wait_for 30 says client "group 9 does not serve" || fail "$(cat health)"
wait_for 20 says client "being restored" || fail "$(cat health)"
node_start 3 3>&-

say "the rest arrives; the backup of the empty cluster counts no more"
tail -c +1500001 all >&3
exec 3>&-
wait $restore || fail "restore"
ctl health --wait=60 >health 2>/dev/null
says_well health || fail "health: $(cat health)"
cluster_mount m && cmp large m/large || fail "the file"
