#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# A job over thousands of small files gives what grep gives: each line with its file and number, each
# command with the name of its file.
. "$(dirname "$0")/lib.sh"
need_fuse

embedded_mount "$T/m" || fail "mount"
mkdir m/in in
seq 20000 | awk '{ print "line", $1, $1 % 10 == 7 ? "needle" : "hay" }' >text
split -l 10 -a 4 -d text in/f
split -l 10 -a 4 -d text m/in/f

run() { # NAME: the spec comes on standard input
    cp /dev/stdin "m/jobs/$1.job" || fail "$(cat m/jobs/last-error)"
    read -r end _ <"m/jobs/$1/wait"
    same "$end" "done" "the end of $1"
}

say "the lines of 2000 files, numbered in each"
run numbered <<'SPEC'
input: /in
map: @grep -n needle
SPEC
cat m/jobs/numbered/out/part-* >got
(cd in && grep -n needle f*) | sed 's,^,/in/,' >want
cmp got want || fail "the job does not find what grep finds"
tasks=$(grep -c '^m-' m/jobs/numbered/plan)
[ "$tasks" -lt 20 ] || fail "$tasks tasks for files that fit into a few"

say "a command runs once for each file, and knows which it has"
run named <<'SPEC'
input: /in/f00*
map: read -r _ n _; echo "$MR_INPUT $n"
SPEC
cat m/jobs/named/out/part-* >got
(cd in && awk 'FNR == 1 { print "/in/" FILENAME, $2 }' f00*) >want
cmp got want || fail "a command has the name of another file"
