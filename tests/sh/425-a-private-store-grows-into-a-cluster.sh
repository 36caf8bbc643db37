#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/setup
# The command of raftfs-tasks(7) turns a private store into a cluster of three nodes, each of which has all files.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
need_fuse
port=$(free_port 3)
# The example of the manual, with this test's directories and addresses.
recipe raftfs-tasks.7 from-store | sed "s/^\$ //; s|/var/lib/raftfs|$T/store|; s|/srv/raftfs|$T/cluster|" |
    sed "s/10.0.0.1:7001/127.0.0.1:$port/; s/10.0.0.2:7001/127.0.0.1:$((port + 1))/; s/10.0.0.3:7001/127.0.0.1:$((port + 2))/" >grow
grep -q -- "--from $T/store" grow && ! grep -q '10\.0\.0\.' grow || fail "the manual's command has changed: $(cat grow)"
grows() { sh grow >grow.log 2>&1; }

for replicas in 1 3; do
    say "a store of $replicas"
    embedded_mount m -o replicas=$replicas || fail "mount"
    head -c 2000000 /dev/urandom >large && cp large m && mkdir m/d && echo one >m/d/file || fail "write"
    expect_fail sh grow -- "unmount it first"
    if [ $replicas = 3 ]; then # the first replica misses the last write
        first=$(pgrep -f "raftfsd -c $T/store/n1.conf")
        kill -STOP "$first"
    fi
    echo two >m/d/file || fail "write"
    [ $replicas = 1 ] || { mv store/n1.conf n1.conf && kill -KILL "$first"; } || fail "kill"
    unmount m || fail "unmount"
    [ $replicas = 1 ] || { wait_for 20 flock -n store true && mv n1.conf store; } || fail "the store does not end"
    wait_for 20 grows || fail "$(cat grow.log)"

    nodes_start 3
    ctl check >/dev/null || fail "the replicas differ"
    node_kill 1
    cluster_mount m || fail "mount"
    cmp large m/large && same "$(cat m/d/file)" two "the file" && echo three >m/d/file || fail "the files"
    unmount m || fail "unmount"
    node_kill 2
    node_kill 3
    expect_fail raftfsctl init other --nodes 1 --from cluster -- "a cluster already"

    embedded_mount m || fail "the store does not mount any more"
    same "$(cat m/d/file)" two "the file in the store"
    unmount m && wait_for 20 flock -n store true || fail "unmount"
    rm -r store cluster n?.log
done
