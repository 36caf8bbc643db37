#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node fs/fuse
# One node of a cluster below level 10, built from git, gets the present program. It stays out, says why, and can go back.
# After all nodes were stopped and upgraded, mounts and guests of that release are told to upgrade.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
if [ $# = 0 ]; then
    older_releases >runs
    run_each 2 <runs
    exit
fi

need_release "$1"
start_old_cluster "$1"
kinds=client
[ "$its_level" -lt 5 ] || { ctl cert add guest --subtree / >/dev/null && kinds='client guest'; } || fail "a guest's certificate"
node_end 3
start_as "$present" 3
PATH=$released
wait_for 60 grep -qF 'raftfs-upgrade(7)' n3.log || fail "n3 does not say why it stays out"
wait_for 60 ctl put 9:key value || fail "the old nodes do not serve"
node_end 3
node_start 3
replicas_agree

say "all nodes are stopped and upgraded"
for i in 1 2 3; do node_end $i; done
start_as "$present" 1 2 3
await_migration
same "$(ctl get 9:key)" value "the key"
mkdir mnt && mounts="$mounts $T/mnt"
PATH=$released
remedy='upgrade raftfs'
[ "$its_level" -gt 1 ] || remedy='cannot reach' # the first release cannot show a refusal, so only the nodes log it
for kind in $kinds; do expect_fail timeout 60 raftfs -o "conf=$T/cluster/$kind.conf" mnt -- "$remedy"; done
grep -q 'too-old .*upgrade raftfs' n?.log || fail "no node logs the refusal"
