#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/local
# raftfs-run has no inode numbers of the cluster, and still knows a file by all the links that lead to it.
. "$(dirname "$0")/lib.sh"
run() { # INPUT
    printf '%s\n' "input: $1" 'reduce: @sum' 'output: /in/total' 'overwrite: yes' >sum.job
    "$bin/mr/local/raftfs-run" -m mnt sum.job
}
sums() { same "$(run "$1" | cut -f 2)" "$2" "the sum of $1"; }
mkdir -p mnt/in/may mnt/in/total && printf 'x\t1\n' >mnt/in/may/a && printf 'x\t10\n' >mnt/in/b &&
    printf 'x\t100\n' >mnt/in/total/part-00000 && ln mnt/in/may/a mnt/in/may/hard &&
    ln -s may mnt/in/latest && ln -s b mnt/in/current && ln -s total/part-00000 mnt/in/result || fail "set-up"

sums '/in/**' 12
sums '/in/*/*' 2
sums '/in /in/may' 12
sums '/in/** /in/total' 112
expect_fail run /in -- "would not be read"
ln -s moved mnt/in/gone || fail "ln"
expect_fail run '/in/*' -- "which is not there"

say "the exceptions of a specification apply"
printf '%s\n' 'input: /in/*' 'each: file' 'skip-bad: 1' 'map: echo item' >items.job
same "$("$bin/mr/local/raftfs-run" -m mnt items.job | wc -l)" 3 "the items"
