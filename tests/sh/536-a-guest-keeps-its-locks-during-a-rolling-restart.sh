#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/guest fs/fuse
# All nodes restart in turn under a guest that runs SQLite, a locked log and temporary files. Its programs see no error, and
# another mount gets their locks only afterwards.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/desk.sh"
cluster_start 3
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home || fail "mount"
ctl cert add guest --subtree /home >/dev/null && guest_mount guest -o log="$T/guest.log" || fail "mount a guest"
desk_start guest kv/home

for drains in true false; do
    say "drained first: $drains"
    before=$(moves guest.log)
    for node in 1 2 3; do
        ! $drains || { ctl node drain "n$node" >drain.txt && ! grep guest drain.txt; } || fail "drain n$node"
        node_end $node
        node_start_and_meet $node
        ! $drains || ctl node resume "n$node" >/dev/null || fail "resume n$node"
        desk_goes_on
    done
    [ "$(moves guest.log)" -gt "$before" ] || fail "the guest has not moved"
done
desk_stop
! grep -E 'had locked it|except|changes wait' guest.log || fail "the guest reports a loss"
