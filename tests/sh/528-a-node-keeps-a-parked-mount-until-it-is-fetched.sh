#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest cluster/raftfsd
# A guest is suspended in the middle of a move. Its old node lists it and keeps its lock, so that a drain waits. A stopping
# node outlasts its usual limit for it, and gives the lock up in the end.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/desk.sh"
need_own_network
cluster_start 3
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home far && ctl cert add far --subtree /home >/dev/null || fail "prepare"
mounts="$mounts $T/far"
ports=$(grep -o '127\.0\.0\.1:[0-9]*' cluster/far.conf | cut -d : -f 2 | paste -s -d ,)
# The distance leaves time to suspend it between two requests.
python3 "$top/tests/lib/distant.py" 300 "$ports" raftfs -o "log=$T/far.log,conf=$T/cluster/far.conf" "$T/far" &
kill_at_end $!
wait_for 60 is_mounted "$T/far" || fail "no distant mount"
server=$(server_pid "$T/far")
# Not in this shell, whose children would wait for the suspended guest when they close the file.
mkfifo orders
sh -c 'exec 3>far/locked && flock 3 && : >locked && read -r _ <orders && echo more >&3' &
holder=$!
kill_at_end $holder
wait_for 30 [ -e locked ] || fail "lock"

count() { cat n?.log | grep -c "$1"; }
has_left() { [ "$(count 'guest goes')" -gt "$1" ]; }
suspend_after() { # DEPARTURES
    wait_for 30 has_left "$1" && kill -STOP "$server" || fail "the guest does not leave"
}
wake_and_fail() { kill -CONT "$server"; fail "$1"; }
# On an overloaded machine the guest may get further, or its time may run out.
given_up='no node has taken them\|it has found no other node'
is_over() { [ "$(count "a guest brings\|$given_up")" -gt "$1" ]; }

say "a drain"
node=$(serving far.log)
ctl node drain "n$node" >drain.txt &
drain=$!
suspend_after 0
ctl session list | grep -q /home || is_over 0 || wake_and_fail "the parked mount is not listed"
! flock -n kv/home/locked true || is_over 0 || wake_and_fail "the lock is free"
! is_over 0 || say "the guest was not caught"
! grep -q 'can be stopped' drain.txt || is_over 0 || wake_and_fail "the drain has not waited: $(cat drain.txt)"
kill -CONT "$server"
wait $drain && ctl node resume "n$node" >/dev/null || fail "drain"
ls far >/dev/null || fail "list"
! grep "$given_up" n?.log && ! has_left 1 || skip "the machine is too slow"
! flock -n kv/home/locked true || fail "the lock is lost"

say "a stop"
node=$(serving far.log)
node_kill "$node" TERM
suspend_after 1
wait "$(node_pid "$node")" || wake_and_fail "n$node ended with status $?"
kill -CONT "$server"
wait_for 10 is_over 1 || fail "n$node has not waited"
# The rest of its stop gets 1.5 s.
! grep 'end without waiting' "n$node.log" || skip "the machine is too slow"
if grep 'no node has taken them' "n$node.log"; then
    flock -w 30 kv/home/locked true || fail "the lock is still held"
    echo write >orders
    ! wait $holder || fail "the holder can still write"
fi
