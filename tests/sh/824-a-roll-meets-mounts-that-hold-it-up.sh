#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# `upgrade roll` meets a guest that can reach only n2, and a user's mount that cannot restart. sh/818 is the short form.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
. "$top/tests/lib/roll.sh"
start_cluster 4
on 1 raftfsctl cert add laptop --subtree / --ssh=host4 --mount /mnt/kv >>setup.log 2>&1 || fail "add a guest"
await_mounts 4
on 4 'umount /mnt/kv && ip route add prohibit 10.0.0.1 && ip route add prohibit 10.0.0.3 && mount /mnt/kv' ||
    fail "bind the guest to n2"
await_guest_wait() { wait_for 300 grep -q "waiting for the guest" roll.log || fail "the roll does not wait"; }
signal_n2_and_n3() { for k in 3 2; do on $k systemctl kill -s "$1" raftfsd@n$k || fail "signal n$k"; done; }
before=$(processes 2)

say "it does not stop a node whose guests it cannot count"
roll 1 $next --timeout 30 &
rolling=$!
await_guest_wait
signal_n2_and_n3 STOP
! wait $rolling || fail "the roll succeeds"
signal_n2_and_n3 CONT
roll_said "n2 does not answer, and may serve guest"
await_well
same "$(processes 2)" "$before" "the processes of machine 2"

say "nor a node that has become necessary while its guests were leaving"
: >roll.log
roll 1 &
rolling=$!
await_guest_wait
on 3 systemctl stop raftfsd@n3 && on 4 umount /mnt/kv || fail "stop n3 and the guest"
! wait $rolling || fail "the roll succeeds"
roll_said "n2 cannot be stopped now"
same "$(processes 2)" "$before" "the processes of machine 2"
on 3 systemctl start raftfsd@n3 && await_well

say "a user's mount that cannot restart stops the first roll to a build"
on 1 'cp -r /srv/raftfs /mnt/ann && cd /mnt/ann && sed -i s,/srv/raftfs,/mnt/ann, client.conf && mkdir good stuck &&
    cp client.conf lost.conf && chown -R ann . &&
    runuser -u ann /usr/local/bin/raftfs client.conf good && runuser -u ann /usr/local/bin/raftfs lost.conf stuck &&
    rm lost.conf' || fail "mount as ann"
roll_fails "the mount /mnt/ann/stuck does not restart" 1 $first
roll_said "n3 has not had its turn"

say "a repetition goes on, also past the bind mounts of 600 volumes, names only that mount, and fails"
on 2 'mkdir /mnt/kv/volume && for i in $(seq 600); do
    pod=/mnt/pods/$(printf %0100d $i) && mkdir -p $pod && mount --bind /mnt/kv/volume $pod || exit; done' || fail "bind"
roll_fails "All 3 nodes run" 1
same "$(grep -e '--restart.*# on host1' roll.log)" "    raftfs --restart '/mnt/ann/stuck'    # on host1" "the remaining mounts"
all_run first 1 2 3
