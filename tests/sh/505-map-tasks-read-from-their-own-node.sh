#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# Five nodes, five groups of three replicas: map tasks run where their input lies and read it there.
# The job's counters say so.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 5
await_shards
cluster_mount mnt || fail "mount"

say "forty files in directories of their own, which lie in different shards, large enough to be read nearby"
for i in $(seq 10 49); do
    mkdir "mnt/$i" && seq "${i}00000" "${i}14999" >"mnt/$i/text" || fail "a file"
done

say "most of what is read comes from the task's own node: by chance it would be 60%"
# Not in every run: a busy machine makes tasks go elsewhere, and reads to the leader.
counter() { awk -F '\t' -v n="$1" '$2 == n { print $3 }' "mnt/jobs/$job/counters"; }
for job in a b c d e; do
    printf 'input: /*/text\nsplit: 256K\nmap: @identity\nreduce: @count\nreduces: 1\n' >$job.job
    cp $job.job mnt/jobs/ || fail "submit: $(cat mnt/jobs/last-error)"
    timeout 60 cat mnt/jobs/$job/wait >said && grep -q '^done' said || fail "$(cat said mnt/jobs/$job/error)"
    same "$(cat mnt/jobs/$job/out/part-* | wc -l)" 600000 "lines counted"
    [ "$(counter shuffle-bytes)" -lt 9600000 ] || fail "600,000 keys of 7 bytes and their counts went uncompressed"
    all=$(counter map-read-bytes) near=$(counter map-read-local-bytes)
    say "$near of $all bytes"
    [ "$all" -ge "$(cat mnt/*/text | wc -c)" ] || fail "more was read than that"
    [ $((near * 5)) -lt $((all * 4)) ] || exit 0
done
fail "too few, five times"
