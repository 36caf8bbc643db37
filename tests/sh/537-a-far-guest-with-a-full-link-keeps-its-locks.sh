#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# A node stops without a drain. Its guest is 100 ms away, its writes in flight need several seconds on its link, and many of its
# processes wait for a lock. It keeps its locks.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/desk.sh"
need_own_network
cluster_start 3
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home far && ctl cert add far --subtree /home >/dev/null || fail "prepare"
mounts="$mounts $T/far"
ports=$(grep -o '127\.0\.0\.1:[0-9]*' cluster/far.conf | cut -d : -f 2 | paste -s -d ,)
python3 "$top/tests/lib/distant.py" 100 "$ports" raftfs -o "log=$T/far.log,conf=$T/cluster/far.conf" "$T/far" &
kill_at_end $!
wait_for 60 is_mounted "$T/far" || fail "no distant mount"

exec 3>far/locked 4>far/unnamed
flock 3 && rm far/unnamed || fail "lock"
waiters=
for _ in $(seq 12); do
    flock -s far/locked test -e released 3>&- 4>&- &
    waiters="$waiters $!"
done
on_far() { nsenter --net="/proc/$(mount_pid "$T/far")/ns/net" "$@"; }
on_far ip link set lo mtu 1500 && on_far tc qdisc add dev lo root tbf rate 10mbit burst 64k latency 100ms ||
    skip "cannot limit a link"
writers=
for i in 1 2 3 4; do
    dd if=/dev/zero of=far/bulk$i bs=1020K count=2 conv=fsync status=none 3>&- 4>&- &
    writers="$writers $!"
done
is_full() { on_far tc -s qdisc show dev lo | grep -q 'overlimits [0-9][0-9][0-9]'; }
wait_for 30 is_full || fail "the link is not full"

node_end "$(serving far.log)"
for pid in $writers; do wait "$pid" || fail "a writer has failed"; done
echo after >&3 && echo after >&4 || fail "write" # the old node may end before the move is logged
same "$(moves far.log)" 1 "the moves with all files"
! grep 'out of reach' far.log || fail "the guest reports an outage"
! flock -n kv/home/locked true || fail "the lock is free"
: >released
exec 3>&- 4>&-
for pid in $waiters; do wait "$pid" || fail "a wait for the lock has failed"; done
