#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# Tasks read large files out of their own node's store. If its disk has changed bytes of one, the job has its
# result all the same, and that node repairs those pages.
. "$(dirname "$0")/lib.sh"
expect_damage
need_fuse
groups=0
cluster_start 3
await_level cluster
cluster_mount mnt || fail "mount"
seq 10000000 13999999 >text # 36 MB: the store does not keep that in memory
cp text mnt/ && sync mnt/text || fail "cp"

say "bytes change in each page file of a follower"
victim=$(($(leader) % 3 + 1))
# It may lag, and the rise of the level has left a table already.
flushed() { find "$T/cluster/n$victim/groups/0" -name '*.sst' -newer text | grep .; }
wait_for 60 flushed || fail "nothing was flushed"
node_end $victim
for f in "$T/cluster/n$victim/groups/0/"*.pages; do
    for at in $(seq 100000 500000 "$(stat -c %s "$f")"); do
        printf 7777 | dd of="$f" bs=1 seek="$at" conv=notrunc 2>/dev/null
    done
done
node_start_and_meet $victim

say "each job copies the file as it was written, also the one that meets the damage"
for job in $(seq 10); do
    printf 'input: /text\nsplit: 2M\nmap: @identity\n' >"$job.job"
    cp "$job.job" mnt/jobs/ || fail "submit: $(cat mnt/jobs/last-error)"
    timeout 120 cat "mnt/jobs/$job/wait" >said && grep -q '^done' said || fail "$(cat said "mnt/jobs/$job/error")"
    cat "mnt/jobs/$job/out"/part-* | cmp - text || fail "the result of job $job"
    grep -q 'page-repaired gid=0' "n$victim.log" && exit 0
done
fail "n$victim has not noticed the damage"
