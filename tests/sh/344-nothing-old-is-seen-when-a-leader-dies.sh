#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# The leader is killed, time and again, while one mount changes files and another looks at them at once:
# both wait for the next leader, and what is seen is the new state.
. "$(dirname "$0")/lib.sh"
groups=0 # the leader that is killed is the one of these files
need_fuse
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
play() { # until told to stop; done games are counted
    while [ ! -e stop ]; do
        RAFTFS_REPLAY="sh $0" "$bin/tests/fresh/fresh" a b 10 4 || return 1
        echo >>games
    done
}
: >games
play >said &
player=$!
games() { wc -l <games; }
got_on() { [ "$(games)" -gt "$1" ] || ! kill -0 $player; }
for round in 1 2 3; do
    wait_for 60 got_on "$(games)" || fail "nothing gets on before round $round"
    victim=$(leader)
    say "n$victim leads and is killed"
    node_kill "$victim"
    wait_for 60 got_on "$(games)" || fail "nothing gets on without n$victim"
    node_start_and_meet "$victim"
done
: >stop
wait $player || fail "$(cat said)"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
