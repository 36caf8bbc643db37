#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node cluster/survey
# A node returns to a disk that cannot hold what it lacks beside its old store. It keeps that store while the
# others have no majority, and health says so. Then it removes the store and catches up.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/transfer.sh"
transfer_cluster 3 200
state=100
put_mib $state
all_equal
node_end 3

say "all values are replaced, and n3's disk has room for half of them"
head -c 1048576 /dev/urandom >mib
mib_put=0
put_mib $state
disk_mount small 600
cp -a cluster/n3/. small && rm -r cluster/n3 && ln -s "$T/small" cluster/n3 || fail "move n3's data"
fallocate -l $(($(df --output=avail -B 1M small | tail -n 1) - state / 2))M small/other || fail "fallocate"

health_says() { ctl health | grep -q "$1"; }
node_kill 2
node_start 3
wait_for 60 health_says 'n3 has no room .* it needs .* MB, and .* are free; .* bring the other members back' ||
    fail "health does not say why n3 waits: $(ctl health)"
! grep -q store-removed n3.log || fail "n3 has removed its store without a majority"

say "n2 returns"
node_start 2
wait_for 90 grep -q 'repaired gid=0' n3.log || fail "n3 does not catch up: $(ctl health)"
grep -q 'store-removed gid=0' n3.log || fail "n3 had room"
all_equal
