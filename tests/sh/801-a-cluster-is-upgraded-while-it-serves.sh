#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A cluster of a release (the first, or $RELEASE) is upgraded node by node, then its mounts, while both are written to.
release=${RELEASE:-d97c76f}
if [ "$release" = d97c76f ]; then refusal="speaks protocol"; else refusal="upgrade raftfs on this machine"; fi
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/upgrade_jobs.sh"
expect_damage
need_fuse
need_release "$release"

level_is() { [ "$(ctl status --json | jq -r .level)" = "$1" ]; }
newest=$(sed -n 's/^#define LEVEL_NEWEST LEVEL_//p' "$top/cluster/base/level.h")
status_says() { ctl status | grep -q "$1"; }

# Each line and each file was acknowledged before the next one began.
write_into() {
    n=0
    while keep_going "$T/stop-$1" || [ $n -lt 50 ]; do
        n=$((n + 1))
        echo "$n" >>"$1/log-$1" || fail "append to log-$1"
        echo "$n" >"$1/.new-$1" && mv "$1/.new-$1" "$1/files/$1-$((n % 50))" || fail "replace a file"
        echo "$n" >"$T/last-$1"
    done
}
# Of each kind of change something: replicas on nodes of both releases have to make the same of it.
change_much() {
    mkdir "$1/much" && cp -r "$top/cluster/base" "$1/much/base" && mv "$1/much/base" "$1/much/moved" &&
        head -c 3000000 /dev/zero >"$1/much/gone" && truncate -s 1000000 "$1/much/gone" &&
        echo over >"$1/much/gone" && truncate -s 900000000 "$1/much/sparse" && ln -s moved "$1/much/link" &&
        ln "$1/much/gone" "$1/much/name" && rm "$1/much/gone" "$1/much/sparse" &&
        chmod 600 "$1/much/name" && touch -d 1999-01-01 "$1/much/name" &&
        diff -r "$top/cluster/base" "$1/much/link/" && rm -r "$1/much"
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
# From level 7 on, contents are in page files instead of blob files.
if [ $its_level -lt 7 ]; then contents='*.blob' remedy='unmount and mount again'; else contents='*.pages' remedy='run .raftfs --restart'; fi
has_blobs() { find "cluster/n$1/groups" -name "$contents" -size +200k | grep . >blobs; }
transfers() { grep -cE 'snapshot-(installed|verified) ' n3.log; }
has_more_transfers() { [ "$(transfers)" -gt "$1" ]; }
# n3 loses its store of group 1, whose log has been cut.
transfer_and_move() { # MB to write before
    await_shards
    ctl shard move 3 2 >/dev/null && ctl shard move 3 1 >/dev/null || fail "shard move"
    for _ in $(seq "$1"); do head -c 1000000 /dev/zero | ctl put 3:filler - >/dev/null || fail "put"; done
    wait_for 60 has_blobs 3 && ctl check >check.txt || fail "before a transfer: $(cat check.txt)"
    node_end 3
    count=$(transfers)
    rm -r cluster/n3/groups/1 || fail "n3 has no store of group 1"
    node_start_and_meet 3
    wait_for 60 has_more_transfers "$count" || fail "n3 gets no state"
}
stop_writing() {
    : >"$T/stop-$1"
    wait "$2" || fail "the writer of $1"
}
has_all_of() {
    seq "$(cat "$T/last-$2")" | cmp - "$1/log-$2" || fail "log-$2 is not whole on $1"
    for i in $(seq 0 49); do
        [ $(($(cat "$1/files/$2-$i") % 50)) = "$i" ] || fail "files/$2-$i"
    done
}

say "three nodes and a mount of $release, and a present mount"
PATH=$released
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" >init.log || fail "raftfsctl init"
[ $its_level -lt 6 ] || for i in 1 2; do echo 'log-share 0' >>cluster/n$i.conf; done # to send a state, not old log
nodes_start 3
cluster_mount older || fail "mount"
PATH=$present
cluster_mount newer || fail "a present mount of older nodes"
mkdir older/files
head -c 8000000 /dev/urandom >older/large
printf 'a\t1\nb\t2\na\t3\n' >older/pairs
sum=$(cksum <older/large)
# Only the release writes these before the first snapshot.
mkdir -p before/sub && head -c 2500000 /dev/urandom >before/overwritten && head -c 1500000 /dev/urandom >before/cut &&
    head -c 1300000 /dev/urandom >before/sub/removed && seq 500 >before/sub/medium && echo small >before/small &&
    cp -r before older/old || fail "old files"
cp -r before after && cp after/overwritten after/clone && change_old after || fail "the changed files"
if [ $its_level -ge 5 ]; then
    mkdir backups && wait_for 20 env PATH="$released" raftfsctl -c "$T/cluster/admin.conf" backup backups ||
        fail "a backup by $release"
fi
if [ $its_level -ge 6 ]; then
    . "$top/tests/lib/quota.sh"
    mkdir older/limited && limit older/limited bytes 1G && cp -r before older/limited/old &&
        cp older/large older/limited/clone && setfattr -n user.old -v "$(seq 900)" older/limited/old/small &&
        mkdir older/.snap/released || fail "a quota, a clone and a snapshot by $release"
fi
cluster_mount eager -o writeback || fail "a write-back mount of older nodes"
write_into older &
older_writer=$!
write_into newer &
newer_writer=$!

has_logged() { change_much eager && grep -q '^logged [1-9]' eager/.raftfs/writeback; }
writeback_fits_level() {
    if [ $its_level -ge 6 ]; then has_logged; else change_much eager && grep -qx 'takes 0' eager/.raftfs/writeback; fi
}
wait_for 2 writeback_fits_level || fail "write-back with older nodes: $(cat eager/.raftfs/writeback)"

say "node by node"
for i in 3 2; do
    node_end $i
    node_start_and_meet $i
    same "$(cksum <newer/large)" "$sum" "the large file with n$i upgraded"
    [ $i = 2 ] || transfer_and_move 20 # from a node of the release
done
for dir in older newer; do change_much $dir || fail "changes on $dir"; done
ctl check >check.txt || fail "nodes of both releases differ: $(cat check.txt)"
say "n3 goes back to the older program, and forward again"
node_end 3
PATH=$released
node_start_and_meet 3
PATH=$present
change_much newer || fail "changes with n3 as it was"
ctl check >check.txt || fail "the older n3 differs: $(cat check.txt)"
node_end 3
node_start_and_meet 3
status_says "an older raftfsd runs on n1" || fail "status does not name n1: $(ctl status)"
printf 'input: /pairs\nmap: @identity\nreduce: @sum\n' >mixed.job
cp mixed.job newer/jobs/ && timeout 60 cat newer/jobs/mixed/wait | grep -q 'done' ||
    fail "a job on nodes of both releases"
same "$(LC_ALL=C sort older/jobs/mixed/out/part-*)" "$(printf 'a\t4\nb\t2')" "sums"
jobs_beside_older_node $its_level
node_end 1
node_start_and_meet 1
level_is $its_level || fail "the level rose in spite of an older mount"
wait_for 20 status_says "1 mount is older" || fail "status does not count the mount: $(ctl status)"
health_names() { ctl health | grep -q "mount .*:$T/$1 supports only feature level $its_level: .* $remedy"; }
wait_for 20 health_names older && ! health_names newer || fail "health does not name the older mount: $(ctl health)"
if [ $its_level -ge 6 ]; then
    ctl cert add reader --read-only >/dev/null && PATH=$released guest_mount reader || fail "a read-only mount"
    wait_for 20 health_names reader && unmount reader || fail "health does not name the read-only mount: $(ctl health)"
fi
writeback_fits_level || fail "write-back beside an older mount: $(cat eager/.raftfs/writeback)"
if [ $its_level -ge 6 ]; then
    mkdir newer/.snap/early && diff -r before older/old/.snap/early || fail "a snapshot beside an older mount"
else
    expect_fail mkdir newer/.snap/early -- "not supported"
    expect_fail ctl snapshot take early -- "upgrade"
fi
change_much older || fail "the older mount with present nodes"
diff -r before older/old || fail "the old files on the older mount"

say "the last older mount goes, and the level rises"
stop_writing older $older_writer
unmount older || fail "unmount"
wait_for 40 level_is "$newest" || fail "the level does not rise: $(ctl status)"
wait_for 2 has_logged || fail "write-back does not begin: $(cat eager/.raftfs/writeback)"
unmount eager || fail "unmount"
cluster_mount older || fail "mount again"
stop_writing newer $newer_writer
for dir in older newer; do
    has_all_of $dir older
    has_all_of $dir newer
    same "$(cksum <$dir/large)" "$sum" "the large file on $dir"
done
jobs_after_upgrade $its_level

say "a snapshot keeps what $release wrote"
snapshot_keeps_old newer/old
diff -r before older/old/.snap/upgraded || fail "the snapshot on the other mount"
if [ $its_level -ge 6 ]; then
    say "its own snapshot is whole, and its quota stays exact"
    change_old newer/limited/old && rm -r newer/limited/old || fail "change the files under the quota"
    diff -r before newer/limited/.snap/released/old || fail "the snapshot of $release differs"
    same "$(cksum <newer/limited/clone)" "$sum" "the clone"
    becomes_exact newer /limited
fi
ctl check >/dev/null || fail "replicas differ"

say "what $release stored is repaired on two nodes, and is part of a state transfer and a shard move"
for i in 1 2; do
    wait_for 60 has_blobs $i || fail "n$i has no blob file"
    while read -r f; do printf XXXX | dd of="$f" bs=1 seek=$((i * 90000)) conv=notrunc 2>/dev/null; done <blobs
done
ctl check >check.txt || fail "the damaged replicas differ: $(cat check.txt)"
transfer_and_move 0
await_level cluster
cluster_mount fresh && same "$(cksum <fresh/large)" "$sum" "the large file" && diff -r before fresh/old/.snap/upgraded &&
    unmount fresh || fail "the old files"
ctl check >check.txt || fail "replicas differ: $(cat check.txt)"

if [ $its_level -ge 5 ]; then
    ctl backup --snapshot upgraded --json backups | jq -e .since >/dev/null || fail "build on the backup of $release"
    say "an older guest still mounts"
    ctl cert add visitor --subtree / >/dev/null || fail "cert add"
    PATH=$released
    guest_mount visitor || fail "an older guest"
    same "$(cksum <visitor/large)" "$sum" "the large file on the guest"
    unmount visitor || fail "unmount"
fi

say "older programs are told, and do no harm"
PATH=$released
mkdir late
expect_fail raftfs -o conf="$T/cluster/client.conf" late -- "$refusal"
node_end 3
expect_fail raftfsd -c "$T/cluster/n3.conf" -- "use the newer raftfsd"

say "a private store of $release opens whole"
embedded_mount private || fail "a private store"
echo kept >private/file
cp -r before private/old || fail "old files"
if [ $its_level -ge 5 ]; then
    mkdir private/logs && echo a >private/logs/1 && printf 'a\nb' >private/logs/2
    printf 'input: /logs\nreduce: @count\nevery: 100ms\n' >live.job
    cp live.job private/jobs/ && timeout 60 cat private/jobs/live/wait | grep -q kept || fail "an incremental job"
fi
unmount private || fail "unmount"
PATH=$present
embedded_mount private || fail "the private store of $release"
same "$(cat private/file)" kept "a file of the private store"
echo more >>private/file
same "$(cat private/file | tr '\n' ' ')" "kept more " "the file after a change"
wait_for 20 mkdir private/.snap/first || fail "the private store's level does not rise"
snapshot_keeps_old private/old
if [ $its_level -ge 5 ]; then
    counts() { [ "$(cat private/jobs/live/out/part-* | tr '\t\n' '= ')" = "$1" ]; }
    echo c >>private/logs/2
    wait_for 60 counts "a=2 bc=1 " || fail "the incremental job of $release: $(cat private/jobs/live/error)"
    mv private/logs/1 private/logs/3 && echo a >>private/logs/3
    wait_for 60 counts "a=3 bc=1 " || fail "its second update: $(cat private/jobs/live/error)"
fi

if [ $its_level -ge 5 ]; then
    say "the backup of $release is restored, with the one that builds on it"
    unmount newer && unmount older || fail "unmount"
    for i in 1 2; do node_kill $i; done
    mv cluster upgraded
    cluster_start 1
    ctl restore backups >/dev/null && cluster_mount restored || fail "restore"
    diff -r before restored/old || fail "the restored files differ"
    same "$(cksum <restored/large)" "$sum" "the restored large file"
fi
