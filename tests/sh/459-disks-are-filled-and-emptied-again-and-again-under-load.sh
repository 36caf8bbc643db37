#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# The disks of three nodes are filled and emptied, ten times in the long form, while another mount replaces and reads
# files. The only error is ENOSPC, no byte is wrong, the space comes back, no node ends, and nothing needs a repair.
. "$(dirname "$0")/lib.sh"
need_fuse
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 1 >init.log || fail "raftfsctl init"
for i in 1 2 3; do
    mkdir -p cluster/n$i && mv cluster/n$i made || fail "mv"
    disk_mount cluster/n$i "$(by_tier 560 900)" # the log uses side files only on the larger one
    cp -a made/. cluster/n$i && rm -r made || fail "cp"
done
nodes_start 3
await_shards
await_level cluster
cluster_mount mnt && cluster_mount other && mkdir mnt/load model || fail "mount"

write() { dd if="$1" of="$2" bs=1M conv=fsync status=none; }
# Its pages lie among those of the filling, so these have to be collected, not just removed.
load() {
    turn=0
    while [ ! -e stop ]; do
        turn=$((turn + 1))
        name=$((turn % 64))
        head -c $((turn % 7 * 70000 + 100)) /dev/urandom >new
        if { write new other/new && mv other/new other/load/$name; } 2>load.errors; then
            mv new model/$name
        else
            grep -q "No space left" load.errors || fail "the load: $(cat load.errors)"
        fi
        [ ! -e model/$name ] || cmp model/$name mnt/load/$name || fail "the load reads wrong bytes"
    done
}
load &
loader=$!

head -c 16M /dev/urandom >filling
is_empty() { [ "$(du -sm "cluster/n$1/groups" | cut -f 1)" -lt "$(by_tier 64 160)" ]; }
for round in $(seq "$(by_tier 1 10)"); do
    n=0
    while write filling mnt/fill$((n + 1)) 2>errors; do n=$((n + 1)); done
    grep -q "No space left" errors || fail "round $round: $(cat errors)"
    say "round $round: full after $((n * 16)) MiB"
    [ $n -ge "$(by_tier 2 16)" ] || fail "too little fits: $(du -m cluster/n*/)"
    for i in 1 $((n / 2)) $n; do cmp filling "other/fill$i" || fail "fill$i differs"; done
    rm mnt/fill* || fail "rm"
    for i in 1 2 3; do wait_for 90 is_empty $i || fail "n$i keeps its garbage: $(du -am cluster/n$i)"; done
    wait_for 60 write filling mnt/fill1 || fail "writes still fail"
done
: >stop
wait $loader || fail "the load"

await_level cluster
diff -r model mnt/load || fail "the files differ"
ctl check >check.out || fail "the replicas differ: $(cat check.out)"
for i in 1 2 3; do kill -0 "$(node_pid $i)" || fail "n$i has ended"; done
! grep -E 'page-|damaged' n?.log || fail "there was damage"
