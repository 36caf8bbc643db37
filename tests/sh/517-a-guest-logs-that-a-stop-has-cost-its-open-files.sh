#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# A node that stops without a majority may not hand a guest's files over. The guest logs that, even if it returns to this node.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/desk.sh"
cluster_start 3
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home && unmount "$T/kv" || fail "mount"
ctl cert add guest --subtree /home >/dev/null && guest_mount guest -o log="$T/guest.log" || fail "mount a guest"
last=$(serving guest.log)
others=$(seq 3 | grep -v "$last")

(: >opened && wait_for 120 [ -e started ] && echo after >&3) 3>guest/idle & # this shell could not close it without a node
writer=$!
wait_for 30 [ -e opened ] || fail "open"
for node in $others; do node_end "$node"; done
mkdir guest/pending 2>/dev/null &
wait_for 30 grep -q 'out of reach' guest.log || fail "the guest does not miss the majority"
node_end "$last"
for node in $last $others; do node_start "$node"; done
: >started
wait $writer || grep -q 'files that were open give EIO' guest.log || fail "the loss is not logged"
