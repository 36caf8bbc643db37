#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# `out-format` compresses what commands and built-ins write, and the next job reads it.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
seq 200000 >mnt/in

run() { # NAME SPEC
    printf '%b\n' "$2" >"mnt/jobs/$1.job"
    [ -d "mnt/jobs/$1" ] || fail "$1: $(cat mnt/jobs/last-error)"
    timeout 60 cat "mnt/jobs/$1/wait" | grep -q '^done' || fail "$1: $(cat "mnt/jobs/$1/error")"
}

run map 'input: /in\nsplit: 256K\nmap: grep 7$\nout-format: gz'
zcat mnt/jobs/map/out/part-*.gz >got || fail "zcat"
grep '7$' mnt/in | cmp - got || fail "a command's output differs"
run reduce 'input: /jobs/map/out/*\nreduces: 3\nreduce: @sort -n\nout-format: zst\noutput: /sevens'
zstd -dqc mnt/sevens/part-00000.zst mnt/sevens/part-00001.zst mnt/sevens/part-00002.zst | cmp - got ||
    fail "a built-in's output differs"
same "$(awk '$2 == "reduce-output-records" { print $3 }' mnt/jobs/reduce/counters)" 20000 "records counted"
run again 'input: /in\nmap: head -n 1\nout-format: zst\noutput: /sevens\noverwrite: yes'
same "$(zstd -dqc mnt/sevens/part-*)" 1 "a result that was replaced"
unmount "$T/mnt" || fail "unmount"
