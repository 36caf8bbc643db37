#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# The same init line continues after a kill at any step, and for a machine that was off. It refuses erased machines.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
command -v strace >/dev/null || skip "no strace"
on_machines 3
init="raftfsctl init /srv/raftfs --ssh $three"
killed_at() { # CALL N
    strace -o /dev/null -e "trace=$1" -e "inject=$1:signal=KILL:when=$2" $init >init.log 2>&1
    [ $? = 137 ]
} 2>/dev/null

say "nothing is created without a majority"
sshd_stop 2
sshd_stop 3
expect_fail $init -- "only 1 of 3 machines"
same "$(ls /srv/raftfs)" "" "files"
sshd_start 2

say "it is killed at each sync, and then at each program that it runs"
n=1
until [ -e /srv/raftfs/client.conf ]; do
    killed_at fsync $n || fail "it has ended before sync $n"
    n=$((n + 1))
done
n=1
while killed_at wait4 $n; do n=$((n + 1)); done
[ $n -gt 4 ] && grep -q 'still to join: 10.0.0.3;' init.log || fail "after $n kills"

say "the third machine comes, and no node is restarted"
running=$(on 2 cat /run/units/raftfsd@n2)
sshd_start 3
$init >init.log 2>&1 || fail "init"
same "$(on 2 cat /run/units/raftfsd@n2)" "$running" "the process of n2"
expect_fail $init --shards 16 -- "other shards"

say "an erased first machine makes no second cluster"
systemctl stop raftfsd@n1 && mv /srv/raftfs /srv/kept || fail "move"
expect_fail $init -- "belongs to another cluster"
[ ! -e /srv/raftfs ] && mv /srv/kept /srv/raftfs || fail "it has made files"

say "two erased machines get nothing"
erase 2
erase 3
! $init >init.log 2>&1 && grep -q "node replace n3" init.log && ! grep "same command" init.log || fail "the advice"
expect_fail sh -c "raftfsctl bundle n2 | ssh host2 raftfsctl join" -- "has joined before"
same "$(on 2 ls /srv/raftfs)$(on 3 ls /srv/raftfs)" "" "their files"
