#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A cluster of the last release is held, upgraded node by node, taken back, and upgraded for good. All the time ordinary,
# write-back and guest mounts of both versions write, and see no error.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/activity.sh"
. "$top/tests/lib/quota.sh"
. "$top/tests/lib/upgrade_jobs.sh"
expect_damage
need_last_release
unset RAFTFS_WRITEBACK
RAFTFS_GUESTS='older-guest newer-guest'
writers='older older-eager older-guest newer newer-eager newer-guest'
tree=$top/cluster/$(by_tier base/net base)

level_is() { [ "$(ctl status --json | jq -r .level)" = "$1" ]; }
newest=$(sed -n 's/^#define LEVEL_NEWEST LEVEL_//p' "$top/cluster/base/level.h")
status_says() { ctl status | grep -q "$1"; }

# Each line and each file was acknowledged before the next one began.
write_into() {
    n=0 own=$1/of-$1
    while keep_going "$T/stop-$1" 0.5 || [ $n -lt 20 ]; do
        n=$((n + 1))
        echo "$n" >>"$own/log" || fail "append to $own/log"
        echo "$n" >"$own/.new" && mv "$own/.new" "$own/$((n % 20))" || fail "replace a file in $own"
        echo "$n" >"$T/next-$1" && mv "$T/next-$1" "$T/last-$1" # or all_write could read it empty
    done
}
has_written_more() { [ "$(cat "last-$1")" -gt "$2" ]; }
all_write() {
    for writer in $writers; do
        wait_for 60 has_written_more "$writer" "$(cat "last-$writer")" || fail "$writer does not write"
    done
}
# As raftfs-upgrade(7) says. COMMAND runs while the node is stopped.
restart_node() { # I PATH [COMMAND...]
    node=$1 programs=$2
    shift 2
    ctl --timeout 120 node drain "n$node" >drain.log || fail "drain n$node"
    node_end "$node"
    "$@" || fail "$*"
    PATH=$programs
    node_start_and_meet "$node"
    PATH=$present
    wait_for 60 ctl node resume "n$node" || fail "resume n$node"
    await_level cluster
}
# Of each kind of change something: replicas on nodes of both releases have to make the same of it.
change_much() {
    mkdir "$1/much" && cp -r "$tree" "$1/much/base" && mv "$1/much/base" "$1/much/moved" &&
        head -c 3000000 /dev/zero >"$1/much/gone" && truncate -s 1000000 "$1/much/gone" &&
        echo over >"$1/much/gone" && truncate -s 900000000 "$1/much/sparse" && ln -s moved "$1/much/link" &&
        ln "$1/much/gone" "$1/much/name" && rm "$1/much/gone" "$1/much/sparse" &&
        chmod 600 "$1/much/name" && touch -d 1999-01-01 "$1/much/name" &&
        diff -r "$tree" "$1/much/link/" && rm -r "$1/much"
}
# Of a copy of `before`: each file in another way.
change_old() {
    head -c 300000 /dev/zero | dd of="$1/overwritten" bs=100001 seek=7 conv=notrunc 2>/dev/null &&
        truncate -s 70000 "$1/cut" && rm "$1/sub/removed" && echo more >>"$1/sub/medium" && echo other >"$1/small"
}
# DIR is in a mount at the newest level.
snapshot_keeps_old() {
    mkdir "${1%%/*}/.snap/upgraded" || fail "a snapshot of $1"
    cp "$1/overwritten" "$1/clone" && change_old "$1" || fail "change $1"
    diff -r before "$1/.snap/upgraded" || fail "the snapshot of $1 differs"
    diff -r after "$1" || fail "$1 differs"
}
has_pages() { find "cluster/n$1/groups" -name '*.pages' -size +200k | grep . >pages; }
transfers() { grep -cE 'snapshot-(installed|verified) ' n3.log; }
has_more_transfers() { [ "$(transfers)" -gt "$1" ]; }
# n3 loses its store of group 1, whose log has been cut.
transfer_and_move() { # PATH of n3, MB to write before
    await_shards
    ctl shard move 3 2 >/dev/null && ctl shard move 3 1 >/dev/null || fail "shard move"
    for _ in $(seq "$2"); do head -c 1000000 /dev/zero | ctl put 3:filler - >/dev/null || fail "put"; done
    wait_for 60 has_pages 3 && ctl check >check.txt || fail "before a transfer: $(cat check.txt)"
    count=$(transfers)
    restart_node 3 "$1" rm -r cluster/n3/groups/1
    wait_for 60 has_more_transfers "$count" || fail "n3 gets no state"
}
stop_writing() {
    : >"$T/stop-$1"
    wait "$(cat "$1.pid")" || fail "the writer of $1"
}
has_all_of() { # MOUNT WRITER
    seq "$(cat "$T/last-$2")" | cmp - "$1/of-$2/log" || fail "the log of $2 is not whole on $1"
    for i in $(seq 0 19); do
        [ $(($(cat "$1/of-$2/$i") % 20)) = "$i" ] || fail "of-$2/$i on $1"
    done
}
# With the nodes as they are now.
all_works() { # MOUNT...: these make many changes
    for dir; do
        change_much "$dir" && same "$(cksum <"$dir/large")" "$sum" "the large file on $dir" || fail "changes on $dir"
    done
    all_write
    ctl check >check.txt || fail "the replicas differ: $(cat check.txt)"
    level_is "$its_level" || fail "the level has risen"
}
mount_three() { # NAME
    cluster_mount "$1" && cluster_mount "$1-eager" -o writeback && cluster_mount "$1-guest" || fail "mount $1"
}

say "three nodes of the last release, and mounts of both versions"
PATH=$released
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" >init.log || fail "raftfsctl init"
for i in 1 2; do echo 'log-share 0' >>cluster/n$i.conf; done # to send a state, not old log
nodes_start 3
await_level cluster
mount_three older
head -c 8000000 /dev/urandom >older/large
printf 'a\t1\nb\t2\na\t3\n' >older/pairs
sum=$(cksum <older/large)
# Only the release writes these before the first snapshot.
mkdir -p before/sub && head -c 2500000 /dev/urandom >before/overwritten && head -c 1500000 /dev/urandom >before/cut &&
    head -c 1300000 /dev/urandom >before/sub/removed && seq 500 >before/sub/medium && echo small >before/small &&
    cp -r before older/old || fail "old files"
cp -r before after && cp after/overwritten after/clone && change_old after || fail "the changed files"
mkdir backups && wait_for 20 ctl backup backups || fail "a backup by the release"
mkdir older/limited && limit older/limited bytes 1G && cp -r before older/limited/old &&
    cp older/large older/limited/clone && setfattr -n user.old -v "$(seq 900)" older/limited/old/small &&
    mkdir older/.snap/released || fail "a quota, a clone and a snapshot by the release"
ctl upgrade hold >hold.log || fail "upgrade hold"
PATH=$present
mount_three newer
for writer in $writers; do
    mkdir "$writer/of-$writer" && echo 0 >"last-$writer" || fail "mkdir on $writer"
    write_into "$writer" &
    echo $! >"$writer.pid"
    kill_at_end $!
done
has_logged() { grep -q '^logged [1-9]' "$1/.raftfs/writeback"; }
for dir in older-eager newer-eager; do
    wait_for 60 has_logged $dir || fail "write-back does not begin: $(cat $dir/.raftfs/writeback)"
done
all_works newer-eager newer-guest

say "node by node"
restart_node 3 "$present"
transfer_and_move "$present" 20 # from a node of the release
restart_node 2 "$present"
all_works older newer
wait_for 20 status_says "an older raftfsd runs on n1" || fail "status does not name n1: $(ctl status)"
jobs_beside_older_node
restart_node 1 "$present"
all_works older-eager older-guest
for dir in older newer older-guest newer-guest; do
    touch $dir/gone-$dir && rm $dir/gone-$dir || fail "rm on $dir"
    expect_record /gone-$dir '.command == "rm"'
done

say "all nodes go back"
transfer_and_move "$released" 0 # from a present node
for i in 1 2; do restart_node $i "$released"; done
all_works newer
job_counts_blank_line 9

say "and forward again, but older mounts keep the level from rising"
for i in 1 2 3; do restart_node $i "$present"; done
! ctl upgrade finish >finish.log 2>&1 || fail "the upgrade is finished beside older mounts"
wait_for 20 status_says "2 mounts are older" || fail "status does not count the mounts: $(ctl status)"
health_names() { ctl health | grep -q "mount .*:$T/$1 supports only feature level $its_level: .* run .raftfs --restart"; }
wait_for 20 health_names older && ! health_names newer || fail "health does not name the older mount: $(ctl health)"
ctl cert add reader --read-only >/dev/null && PATH=$released guest_mount reader || fail "a read-only mount"
wait_for 20 health_names reader && unmount reader || fail "health does not name the read-only mount: $(ctl health)"
PATH=$present
mkdir newer/.snap/early && diff -r before older/old/.snap/early || fail "a snapshot beside an older mount"
all_works older

say "the level rises once they are gone, and the older guest works on"
for dir in older older-eager; do stop_writing $dir && unmount $dir || fail "unmount"; done
ctl --timeout 120 upgrade finish >finish.log && level_is "$newest" || fail "the level does not rise: $(ctl status)"
all_writers=$writers writers=${writers#older older-eager }
all_write
change_much older-guest || fail "changes on the older guest"
for dir in $writers; do stop_writing "$dir"; done
unmount newer-eager && unmount newer-guest && cluster_mount older || fail "unmount, and mount again"
for writer in $all_writers; do has_all_of older "$writer" && has_all_of older-guest "$writer"; done
unmount older-guest || fail "unmount"
each_new_job job_gives
job_counts_blank_line 10
echo kill >newer/jobs/blank/ctl || fail "kill the incremental job"

say "a snapshot keeps what the release wrote"
snapshot_keeps_old newer/old
diff -r before older/old/.snap/upgraded || fail "the snapshot on the other mount"
say "its own snapshot is whole, and its quota stays exact"
change_old newer/limited/old && rm -r newer/limited/old || fail "change the files under the quota"
diff -r before newer/limited/.snap/released/old || fail "the snapshot of the release differs"
same "$(cksum <newer/limited/clone)" "$sum" "the clone"
becomes_exact newer /limited
ctl check >/dev/null || fail "replicas differ"

say "what the release stored is repaired on two nodes, and is part of a state transfer and a shard move"
for i in 1 2; do
    wait_for 60 has_pages $i || fail "n$i has no page file"
    while read -r f; do printf XXXX | dd of="$f" bs=1 seek=$((i * 90000)) conv=notrunc 2>/dev/null; done <pages
done
ctl check >check.txt || fail "the damaged replicas differ: $(cat check.txt)"
transfer_and_move "$present" 0
cluster_mount fresh && same "$(cksum <fresh/large)" "$sum" "the large file" && diff -r before fresh/old/.snap/upgraded &&
    unmount fresh || fail "the old files"
ctl check >check.txt || fail "replicas differ: $(cat check.txt)"
ctl backup --snapshot upgraded --json backups | jq -e .since >/dev/null || fail "build on the backup of the release"

say "older programs are told, and do no harm"
PATH=$released
mkdir late
expect_fail raftfs -o conf="$T/cluster/client.conf" late -- "upgrade raftfs on this machine"
node_end 3
expect_fail raftfsd -c "$T/cluster/n3.conf" -- "use the newer raftfsd"

say "a private store of the release opens whole"
embedded_mount private || fail "a private store"
echo kept >private/file
cp -r before private/old || fail "old files"
mkdir private/logs && echo a >private/logs/1 && printf 'a\nb' >private/logs/2
printf 'input: /logs\nreduce: @count\nevery: 100ms\n' >live.job
cp live.job private/jobs/ && timeout 60 cat private/jobs/live/wait | grep -q kept || fail "an incremental job"
unmount private || fail "unmount"
PATH=$present
embedded_mount private || fail "the private store of the release"
same "$(cat private/file)" kept "a file of the private store"
echo more >>private/file
same "$(cat private/file | tr '\n' ' ')" "kept more " "the file after a change"
snapshot_keeps_old private/old
counts() { [ "$(cat private/jobs/live/out/part-* | tr '\t\n' '= ')" = "$1" ]; }
echo c >>private/logs/2
wait_for 60 counts "a=2 bc=1 " || fail "the incremental job of the release: $(cat private/jobs/live/error)"
mv private/logs/1 private/logs/3 && echo a >>private/logs/3
wait_for 60 counts "a=3 bc=1 " || fail "its second update: $(cat private/jobs/live/error)"

say "the backup of the release is restored, with the one that builds on it"
unmount newer && unmount older || fail "unmount"
for i in 1 2; do node_kill $i; done
mv cluster upgraded
cluster_start 1
ctl restore backups >/dev/null && cluster_mount restored || fail "restore"
diff -r before restored/old || fail "the restored files differ"
same "$(cksum <restored/large)" "$sum" "the restored large file"
