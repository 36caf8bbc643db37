#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# A guest's node is drained or restarted: open files go on, and so do waits for locks.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
await_level cluster
cluster_mount "$T/kv" || fail "mount"
mkdir kv/d
ctl cert add guest --subtree /d >/dev/null && guest_mount guest -o log="$T/guest.log" || fail "mount a guest"
serving() { sed -n 's/.*served by=n\([0-9]\).*/\1/p' guest.log | tail -n 1; }
is_waiting() { readlink "/proc/$waiter/fd/"* | grep -q guest/awaited; }

say "a drain moves the guest, so that even a kill of the node loses nothing"
exec 3>guest/plain 4>guest/locked 5>guest/unnamed 6>kv/d/awaited
flock 4 && flock 6 && rm guest/unnamed && echo before >&3 && echo before >&4 || fail "prepare"
flock guest/awaited true 3>&- 4>&- 5>&- 6>&- &
waiter=$!
wait_for 20 is_waiting || fail "nobody waits for the lock"
first=$(serving)
ctl node drain "n$first" >drain.txt || fail "drain"
! grep guests drain.txt || fail "the guest has not left"
node_kill "$first"
for fd in 3 4 5; do echo after >&$fd || fail "write to descriptor $fd"; done
! flock -n kv/d/locked true || fail "the lock is free"
flock -u 6
wait $waiter || fail "the wait for a lock has not gone on"
exec 3>&- 4>&- 5>&- 6>&-
same "$(cat kv/d/plain kv/d/locked | xargs)" "before after before after" "the files"
flock -w 20 kv/d/locked true || fail "the lock is still held"
node_start_and_meet "$first"
ctl node resume "n$first" >/dev/null || fail "resume"

say "a program writes on while its node is restarted without a drain, twice"
(
    n=0
    while [ ! -e stop ]; do
        n=$((n + 1))
        echo $n || exit 1
        echo $n >last
        ls guest >listing || exit 1
    done >guest/numbers
) &
writer=$!
wait_for 20 [ -s last ] || fail "it does not write"
has_left() { [ "$(serving)" != "$1" ]; }
for _ in 1 2; do
    node=$(serving)
    node_end "$node"
    wait_for 20 has_left "$node" || fail "the guest has not left n$node"
    node_start_and_meet "$node"
done
: >stop
wait $writer || fail "the writer has failed"
seq "$(cat last)" | cmp - kv/d/numbers || fail "lines are lost"
