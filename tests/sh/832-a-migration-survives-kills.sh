#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# The nodes of an old cluster are killed during their first starts: while they open their stores, while the leader listens,
# and just after the level has risen. Nothing is lost. The short form takes one release.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
if [ $# = 0 ]; then
    frozen_releases | all_or_one >runs
    run_each 4 <runs
    exit
fi

thaw "$1"
round=0
for moment in 'open gid=0' 'open gid=2' 'lead gid=0' 'level value=10' 'coordinator starts'; do
    say "killed at: $moment"
    round=$((round + 1))
    for i in 1 2 3; do
        [ ! -e n$i.log ] || mv n$i.log n$i.$round.log
        node_start $i
    done
    # wait_for would look too seldom.
    # shellcheck disable=SC2016 # for the inner shell
    timeout 120 sh -c 'until grep -qs "$1" n?.log; do sleep 0.02; done' sh "$moment" || fail "no node says: $moment"
    kill -KILL "$(node_pid 1)" "$(node_pid 2)" "$(node_pid 3)" || fail "a node has ended"
    wait 2>/dev/null
done
for i in 1 2 3; do node_start $i; done
await_migration
cluster_mount mnt || fail "mount"
has_all_data mnt
jobs_end_right mnt
replicas_agree
