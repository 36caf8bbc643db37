#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/task
# With `skip-bad` a job leaves out exactly the records at which it fails, and keeps them in a file.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"

run() { # NAME STATE: the spec is on standard input
    cat >"$1.job"
    cp "$1.job" mnt/jobs/ || { cat mnt/jobs/last-error; fail "$1 is refused"; }
    timeout 120 cat "mnt/jobs/$1/wait" | grep -q "^$2" || {
        cat "mnt/jobs/$1/status" "mnt/jobs/$1/error"
        fail "$1 is not $2"
    }
}
counter() { sed -n "s/^raftfs\t$2\t//p" "mnt/jobs/$1/counters"; }
parts() { cat "mnt/jobs/$1"/out/part-*; }
# The places of bad records, as the job has found them and as grep does.
places() { cut -f1 "mnt/jobs/$1/skipped"; }
bad_in() { grep -bo '.*bad.*' "$1" | sed "s,:.*,,;s,^,/$1:,"; }

say "a command that dies at three of 400,000 lines, which end up in several tasks"
seq 400000 | sed 's/^1234$/bad 1/; s/^1235$/bad 2/; s/^399999$/bad 3/' >in
cp in mnt/in
run command 'done' <<'JOB'
input:    /in
split:    1M
skip-bad: 3
tries:    1
map:      awk '/bad/ { exit 9 } { print } END { print "reporter:counter:my,runs,1" >"/dev/stderr" }'
JOB
parts command >out
grep -v bad in | cmp - out || fail "the output is not that of all good lines"
same "$(places command)" "$(bad_in in)" "the places of the bad lines"
same "$(cut -f3 mnt/jobs/command/skipped | tr '\n' ,)" "bad 1,bad 2,bad 3," "the bad lines"
same "$(counter command skipped-records)" 3 "the counter"
same "$(sed -n 's/^my\truns\t//p' mnt/jobs/command/counters)" 3 "a counter of the command, which runs once for each task"

say "the same while tasks are killed at the end of their work"
sed 's/^tries.*//; s/^map: */&P=$PPID /; s/END {/END { if (NR > 9999 \&\& ENVIRON["MR_ATTEMPT"] < 3) system("kill -9 " ENVIRON["P"]);/' \
    command.job | run killed 'done'
parts killed | cmp - out || fail "the output of tasks that were killed"
cmp mnt/jobs/command/skipped mnt/jobs/killed/skipped || fail "the bad lines of tasks that were killed"

say "one more than allowed"
sed 's/skip-bad: 3/skip-bad: 2/' command.job | run many failed
grep -q "at $(bad_in in | paste -sd, | sed 's/,/, /g')$" mnt/jobs/many/error ||
    { cat mnt/jobs/many/error; fail "the error does not name the records"; }

say "a reduce, and values that are no numbers"
awk 'BEGIN { for (i = 0; i < 20000; i++) print "k" i % 7 "\t" (i % 6666 == 5 ? "bad" : i) }' >pairs
cp pairs mnt/pairs
run reduce 'done' <<'JOB'
input:    /pairs
skip-bad: 9
map:      cat
reduce:   awk -F'\t' '$2 == "bad" { exit 1 } { s[$1] += $2 } END { for (k in s) print k "\t" s[k] }'
JOB
for how in "combine: auto" "combine: none" "sort: -k1,1r"; do
    run sum 'done' <<JOB
input:    /pairs
skip-bad: 9
$how
reduce:   @sum
JOB
    same "$(parts sum | sort)" "$(parts reduce | sort)" "@sum with $how beside awk"
    same "$(counter sum skipped-records)" 3 "lines that @sum cannot add with $how"
done
grep -v bad pairs | awk -F'\t' '{ s[$1] += $2 } END { for (k in s) print k "\t" s[k] }' | sort >want
parts sum | sort | cmp - want || fail "the sums"
run sum 'done' <<'JOB'
input:    /pairs
skip-bad: 3
reduce:   @sum
JOB
same "$(places sum)" "$(bad_in pairs)" "the places of the bad values"

say "no record is to blame"
printf 'input: /in\nskip-bad: 9\ntries: 2\nmap: cat >/dev/null; echo broken glass >&2; exit 7\n' | run always failed
grep -q "^reason:  exit status 7" mnt/jobs/always/error ||
    { cat mnt/jobs/always/error; fail "the reason is not the command's own"; }
grep -q "broken glass" mnt/jobs/always/error || fail "standard error"

unmount "$T/mnt" || fail "unmount"
