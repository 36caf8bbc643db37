#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/guest
# A node serves 32 guests of one certificate. A further one uses another node, or waits for a place if it is mounted already.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/kv" && echo text >kv/file || fail "mount"
ctl cert add room --subtree / >/dev/null || fail "cert add"
for n in 1 2; do sed "/^peer /{/^peer n\\?$n /!d}" cluster/room.conf >cluster/at$n.conf; done
attach() { mount_with "$T/$1" -o conf="$T/cluster/$2.conf" -o log="$T/$1.log"; }
serving() { sed -n 's/.*served by=n\([0-9]\).*/\1/p' "$1.log" | tail -n 1; }
is_at() { [ "$(serving "$1")" = "$2" ]; }
for i in $(seq 32); do attach "g$i" at2 || fail "mount g$i"; done

say "a new mount names the limit"
expect_fail attach late at2 -- "node n2 is full; a node serves at most 32 guests of one certificate"
grep -q 'too many guests limit=certificate' n2.log || fail "the node does not log the limit"

say "a mount of a full node restarts"
expect_restart
raftfs --restart "$T/g1" || fail "restart"
same "$(cat g1/file)" text "after the restart"

say "a guest leaves a drained node with its open file, and not for the full one"
attach mover at1 || fail "mount"
exec 3>>mover/open
ctl node drain n1 >/dev/null || fail "drain"
wait_for 30 is_at mover 3 || fail "it is at n$(serving mover)"
echo kept >&3 || fail "write after the move"
exec 3>&-
same "$(cat kv/open)" kept "the open file"

say "it waits while no node has room"
ctl node resume n1 >/dev/null || fail "resume"
node_kill 1 # it has kept a place for the guest
node_start_and_meet 1
for i in $(seq 33 64); do attach "g$i" at1 || fail "mount g$i"; done
node_kill 3
cat mover/file >got &
reader=$!
wait_for 60 grep -q 'no node has room' mover.log || fail "the guest does not say why it waits"
unmount "$T/g2"
wait $reader && same "$(cat got)" text "the read that has waited" || fail "the read fails"

say "the limit on open files is logged at both ends"
python3 -c '
import errno, os, resource
resource.setrlimit(resource.RLIMIT_NOFILE, (9000, 9000))
try:
    while True:
        os.open("g3", os.O_DIRECTORY)
except OSError as e:
    assert e.errno == errno.ENFILE, e' || fail "no ENFILE"
grep -q 'too many open files node=n2' g3.log || fail "the guest does not log it"
grep -q 'too many open files of guests limit=mount uid=[0-9]* from=".*room' n2.log || fail "the node does not log it"
