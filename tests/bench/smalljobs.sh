#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# smalljobs.sh - what a job and its tasks cost by themselves: a job over one line, and a command over many
# small files beside xargs. Prints, asserts nothing but that the results are the same.
#
#   sh tests/bench/smalljobs.sh [FILES] [ROUNDS]     default 1000 3; one replica; CONFINED=1: see job_mount
. "$(dirname "$0")/../lib/bench.sh"
files=${1:-1000} rounds=${2:-3}
job_mount mnt || fail "mount"
mkdir in mnt/in
seq "$((files * 2))" | split -l 2 -a 5 -d - in/f
echo "the cat and the dog" >mnt/line
cp in/* mnt/in/ || fail "copy"

job() { # NAME WHAT: the spec comes on standard input
    cat >"$1.job"
    begin=$(now)
    cp "$1.job" mnt/jobs/ && read -r end _ <"mnt/jobs/$1/wait"
    took "$2" "$begin"
    same "$end" "done" "the end of $1"
}
took() { printf '%s\t%s\n' "$1" "$(since "$2")" | tee -a times; }

for round in $(seq "$rounds"); do
    for i in 1 2 3 4 5; do
        printf 'input: /line\nmap: @words\nreduce: @count\n' | job "line$round-$i" 'a job over one line'
    done
    begin=$(now)
    printf "%s\n" in/* | xargs -P "$(nproc)" -n 1 sh -c 'wc -l <"$0"' >want
    took "xargs, $files files" "$begin"
    printf 'input: /in\nmap: wc -l\nreduce: @identity\n' | job "shared$round" "a job, $files files"
    cat "mnt/jobs/shared$round/out/"part-* | cmp - want || fail "another result than xargs"
    printf 'input: /in\nmap: wc -l\nreduce: @identity\nsplit: file\n' |
        job "own$round" "a job, $files files with a task each"
done
say "medians of $rounds"
cut -f 1 times | sort -u | while read -r name; do
    printf '%s\t%.3f s\n' "$name" "$(awk -F '\t' -v n="$name" '$1 == n { print $2 }' times | median)"
done
