#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node cluster/kv mr/service
# Each release, built from git, loses a node, and the others are killed at a moment that the seed chooses, while a job runs,
# files are renamed and shards move. Two nodes of the present program take over, in spite of a hold, and lose nothing.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
if [ $# = 0 ]; then
    releases_from 1 >runs
    run_each 2 <runs
    exit
fi

need_release "$1"
start_old_cluster "$1"
cluster_mount "$T/old" || fail "mount"
[ "$its_level" -lt 8 ] || ctl upgrade hold >/dev/null 2>&1 || fail "hold"
head -c 20M /dev/urandom >data
cp data old/before && seq 700 >old/lines || fail "write"
printf '%s\n' 'input: /lines' "map: while [ -e $T/held ]; do sleep 1; done; cat" 'reduce: wc -l' 'reduces: 1' >count.job
touch held && cp count.job old/jobs/ || fail "submit"
node_kill 3
cp data old/after && sync old/before old/after || fail "write without n3"
mkdir old/from old/to1 old/to2 old/to3 || fail "mkdir"
(for i in $(seq 100000); do
    to=to$((i % 3 + 1))/$i
    echo "$to" >"old/from/$i" && sync "old/from/$i" && mv "old/from/$i" "old/$to" && echo "$to" >>moved || break
done) 2>/dev/null &
mover=$!
kill_at_end $mover
wait_for 60 grep -q /20 moved && ctl group leave 2 --no-wait >/dev/null || fail "the load"
sleep "0.$((RAFTFS_SEED % 4))$((RAFTFS_SEED % 10))"
node_kill 1
node_kill 2
kill -KILL "$(mount_pid "$T/old")" "$(server_pid "$T/old")" $mover 2>/dev/null
rm held

start_as "$present" 1 2
await_migration
cluster_mount new || fail "mount after the upgrade"
cmp data new/before && cmp data new/after || fail "the large files"
(cd new && xargs cat) <moved | cmp - moved || fail "the renamed files"
same "$(find new/from new/to? -type f -printf '%f\n' | sort | uniq -d)" '' "files in two directories"
job_gives_rows new/jobs/count 700
await_shards
node_start 3
replicas_agree
