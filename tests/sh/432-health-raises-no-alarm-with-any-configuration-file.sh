#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey
# A cluster grows, moves a node and shrinks. Whatever file health is asked with, new or outdated, it says
# the same: "well" as long as any one node may fail.
. "$(dirname "$0")/lib.sh"
cluster_start 3
ctl cert add reader --read-only >/dev/null && ctl cert add guest --subtree / >/dev/null || fail "cert add"
cp cluster/client.conf cluster/outdated.conf

says() { raftfsctl -c "cluster/$1.conf" health >health; [ "$(grep -v -e "balance auto" -e "$slow_disk_finding" health)" = "$2" ]; }
all_say() {
    for conf in admin client reader outdated n1; do
        wait_for 20 says $conf "$1" || fail "with $conf.conf: $(cat health)"
    done
}

say "a new cluster"
all_say well
expect_fail raftfsctl -c cluster/guest.conf health -- "is a guest's"

say "a group that has not joined"
ctl group create >/dev/null || fail "group create"
all_say well

say "a learner, first not started, then running"
ctl node add "n4=127.0.0.1:$(free_port)" --learner >/dev/null || fail "node add"
raftfsctl -c cluster/outdated.conf health --wait=30 >health || fail "it waits for a node that votes nowhere"
grep -q "^n4 does not answer (.*); start raftfsd there" health || fail "$(cat health)"
node_start 4
all_say "well
learners, which do not vote in group 0: n4"

say "a node that has moved"
ctl node promote n4 >/dev/null || fail "promote"
node_end 2
moved=127.0.0.1:$(free_port)
ctl node address n2 "$moved" >/dev/null || fail "node address"
for conf in admin outdated n1; do # the status page asks with its node's file
    raftfsctl -c cluster/$conf.conf status --json >status
    same "$(jq -r '.nodes[] | select(.node == 2) | .address' status)" "$moved" "while it is down, its address by $conf.conf"
    raftfsctl -c cluster/$conf.conf status >status
    grep -q "^n2  *$moved  *unreachable" status || fail "status with $conf.conf: $(cat status)"
done
node_start 2
all_say well

say "a node that was removed"
ctl node remove n3 >/dev/null || fail "node remove"
all_say well
ctl cert list >listed && grep -q '^n2 ' listed && ! grep '^n3 ' listed || fail "cert list: $(cat listed)"
ctl cert renew --all >renewed && grep -q n2.crt renewed && ! grep n3.crt renewed || fail "cert renew --all"

say "it is not missed while there is no leader, either"
node_kill 2 && node_kill 4
not_serving() { raftfsctl -c cluster/outdated.conf health >health; [ $? = 2 ] && grep -q "start n2, n4" health; }
wait_for 30 not_serving || fail "$(cat health)"
! grep "n3\|replace" health || fail "wrong advice"
node_start 2 && node_start 4

say "a revoked certificate is no reason to start a node"
cp cluster/reader.crt cluster/reader.key cluster/reader.conf .
ctl cert revoke reader >/dev/null && cp reader.* cluster || fail "cert revoke"
refused() { raftfsctl -c cluster/reader.conf health >health; grep -q '^the certificate "reader" was revoked' health; }
wait_for 30 refused || fail "$(cat health)"
! grep "answer" health || fail "the nodes are blamed"
raftfsctl -c cluster/reader.conf health --wait=1h >health 2>&1
same $? 2 "the exit status of health --wait"

say "two nodes are too few"
ctl health --wait=60 >/dev/null 2>&1 && ctl node remove n4 >/dev/null || fail "node remove"
wait_for 20 says admin "degraded
groups 0-3 stop if one node fails: the cluster has only two; add a third: raftfsctl node add" || fail "$(cat health)"
