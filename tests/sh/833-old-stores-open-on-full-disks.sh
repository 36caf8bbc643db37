#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# Something else has filled the disks of all three nodes of an old cluster. It migrates all the same, shows its files, and
# lets them be removed. With room again, its jobs and moves end. The short form takes one release.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
. "$top/tests/lib/disks.sh"
if [ $# = 0 ]; then
    frozen_releases | all_or_one >runs
    run_each 2 <runs
    exit
fi

: "${RAFTFS_FS:=ext4}"
thaw "$1"
for i in 1 2 3; do
    node_disk $i 1500
    # The archives lack what a node has allocated ahead.
    for segment in "disk$i/n$i"/wal/*.seg; do fallocate -l "$(stat -c %s "$segment")" "$segment" || fail "fallocate"; done
    fallocate -l 32M "disk$i/n$i/ballast" && fallocate -l $(($(mib_available disk$i) - 2))M disk$i/other || fail "fallocate"
    ! cat /dev/zero >>disk$i/other 2>/dev/null || fail "the disk has no end"
done
for i in 1 2 3; do node_start $i; done
await_migration
cluster_mount mnt || fail "mount"
has_all_data mnt
rm mnt/bulk || fail "rm"

say "the nodes start once more, and then get room"
unmount mnt || fail "unmount"
for i in 1 2 3; do node_kill $i; done
for i in 1 2 3; do node_start $i; done
await_migration
rm disk?/other
cluster_mount mnt && wait_for 60 mkdir mnt/room || fail "no directory can be made"
[ ! -e mnt/bulk ] || fail "the removed file is back"
matches mnt/early early
has_late_files mnt
# The removal has lent the coordinator some room, so a task may have used up its tries meanwhile.
for job in mnt/jobs/running mnt/jobs/running-csv; do
    [ -d $job ] && timeout 300 grep -q ^failed $job/wait || continue
    grep -Eq 'nearly full|no space' $job/error && cp $job.job . && cp "${job##*/}.job" mnt/jobs/ || fail "$(cat $job/error)"
done
jobs_end_right mnt
replicas_agree
