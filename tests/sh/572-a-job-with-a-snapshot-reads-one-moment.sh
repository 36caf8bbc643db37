#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# A word count with `snapshot: yes` has what a write-back mount wrote before it was submitted, and nothing of the
# renames and rewrites that follow. A path through .snap reads a named snapshot, also in raftfs-run.
. "$(dirname "$0")/lib.sh"
need_fuse
raftfsctl init "$T/cluster" --nodes 1 --groups 2 --port "$(free_port)" >init.log || fail "raftfsctl init"
nodes_start 1
jobs_may_use "$T"
ctl health --wait >/dev/null || fail "health"
cluster_mount mnt && cluster_mount writer -o writeback || fail "mount"
submit() { cp "$1.job" mnt/jobs/ || fail "submit $1: $(cat mnt/jobs/last-error)"; }
result() {
    grep -q '^done' "mnt/jobs/$1/wait" || fail "$1: $(cat "mnt/jobs/$1/error")"
    sort "mnt/jobs/$1"/out/part-* | cksum
}
counts() { cat "$@" | sort | uniq -c | awk '{ print $2 "\t" $1 }' | sort | cksum; }
has_none() { ! ctl snapshot list | grep -q job-; }

mkdir -p local/books/shelf
for i in 1 2 3 4 5 6; do seq "$i" "$i" 3000 >"local/books/shelf/$i"; done
seq 1000000 1040000 >local/books/large # beyond the inode's stripe
want=$(counts local/books/large local/books/shelf/*)

say "the input is renamed and rewritten while the first task waits"
cat >wc.job <<END
input: /books/**
snapshot: yes
split: file
mode: local
map: flock -s $T/gate cat
reduce: @count
END
exec 9>gate && flock 9 && cp -r local/books writer/ || fail "copy"
submit wc
wait_for 60 grep -q '^snapshot  *job-wc-1-' mnt/jobs/wc/status || fail "status: $(cat mnt/jobs/wc/status mnt/jobs/wc/error)"
has_none && fail "the job's snapshot is not listed"
mkdir mnt/.snap/monday || fail "take a snapshot"
same "$(ls mnt/.snap)" monday "the snapshots in .snap"
echo rewritten | tee writer/books/large >writer/books/shelf/1
mv writer/books/shelf/2 writer/books/two && rm writer/books/shelf/3 && mv writer/books/shelf writer/shelf || fail "change"
sync writer/books
flock -u 9
same "$(result wc)" "$want" "the counts"
wait_for 60 has_none || fail "the job's snapshot stays: $(ctl snapshot list)"

say "a named snapshot is read by its path"
printf 'input: /books/.snap/monday/**\nreduce: @count\nsplit: 64K\n' >past.job
submit past
same "$(result past)" "$want" "the counts of monday"
same "$("$bin/mr/local/raftfs-run" -m mnt past.job | sort | cksum)" "$want" "the counts of raftfs-run"
unmount "$T/writer" && unmount "$T/mnt" || fail "unmount"
