#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/table
# Random CSV and JSON Lines, in splits that begin anywhere: jobs read what Python's csv and json read.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
PATH=$bin/mr/local:$PATH
seed=$RAFTFS_SEED
say "replay with RAFTFS_SEED=$seed"
embedded_mount "$T/mnt" || fail "mount"

tables() { python3 "$top/tests/lib/random_tables.py" "$@"; }
run() { # NAME STATE: the spec is on standard input
    cat >"$1.job"
    cp "$1.job" mnt/jobs/ || fail "$1 is refused: $(cat mnt/jobs/last-error)"
    timeout 120 cat "mnt/jobs/$1/wait" | grep -q "^$2" || fail "$1 is not $2: $(cat "mnt/jobs/$1/error")"
}
parts() { cat "mnt/jobs/$1"/out/part-*; }
has() { grep -qF -- "$2" "$1" || fail "$1 lacks '$2': $(cat "$1")"; }
refused() { # TEXT: the spec is on standard input
    cat >refused.job
    cp refused.job mnt/jobs/ 2>/dev/null && fail "accepted: $(cat refused.job)"
    has mnt/jobs/last-error "$1"
}
csv='format: csv
header: yes'

mkdir mnt/in
tables make "$seed" "$(by_tier 300 3000)" mnt/in || fail "making the input"
tables csv mnt/in/*.csv mnt/in/*.gz >want || fail "Python's csv"

say "CSV: files with different column orders, and splits that begin inside quotes"
run csv 'done' <<JOB
input: /in/*.csv /in/*.gz
$csv
split: 9K
where: n >= 0
map:   @select key text,n
JOB
parts csv | tables result | cmp - want || fail "the rows differ"
[ "$(find mnt/jobs/csv/out -name 'part-*' | wc -l)" -gt 3 ] || fail "the files were not split"
(cd mnt && raftfs-run "$T/csv.job") | tables result | cmp - want || fail "raftfs-run differs"

say "a command gets each record once, and the names in MR_HEADER"
run command 'done' <<JOB
input: /in/b.csv
$csv
split: 9K
map:   printf '%s\n' "\$MR_HEADER" >&2; cat
JOB
same "$(cat mnt/jobs/command/tasks/*/*/stderr | sort -u)" "$(head -n 1 mnt/in/b.csv | tail -c +4 | tr -d '\r')" "MR_HEADER"
{ head -n 1 mnt/in/b.csv && parts command; } >again.csv
same "$(tables csv again.csv | cksum)" "$(tables csv mnt/in/b.csv | cksum)" "the records"

say "JSON Lines"
run json 'done' <<JOB
input:  /in/d.jsonl
format: jsonl to csv
split:  20K
where:  .n >= 0
map:    @select .key .in.list[1],.n
JOB
same "$(parts json | tables result | cksum)" "$(tables json mnt/in/d.jsonl | cksum)" "the rows"

say "a quoted field that is longer than the first looks back, and looks like records"
{ printf 'a,b\nx,"' && yes y,1 | head -n 700000 && printf '"\nz,2\n'; } >mnt/long.csv
printf 'input: /long.csv\n%s\nsplit: 700K\nmap: @select a\nreduce: @count\n' "$csv" | run long 'done' || exit 1
same "$(parts long | tr '\n' ' ')" "x,1 z,1 " "the counts"

say "UTF-16 and CR line ends, in files larger than a split"
{ echo a,b && seq 2000 | sed 's/^/k,/'; } >plain.csv
iconv -t UTF-16 plain.csv >mnt/wide.csv && tr '\n' '\r' <plain.csv >mnt/returns.csv || fail "converting"
printf 'input: /wide.csv /returns.csv\n%s\nsplit: 5K\nmap: @select a b\nreduce: @sum\n' "$csv" | run saved 'done' || exit 1
same "$(parts saved)" "k,$((2000 * 2001))" "the sum"

say "a TSV file that is split between compressed members"
for i in 0 1 2 3; do tr , '\t' <plain.csv | tail -c +$((i * 4000 + 1)) | head -c 4000 | bzip2; done >mnt/members.bz2
printf 'input: /members.bz2\nheader: yes\nsplit: 2K\nmap: @select a b\nreduce: @sum\n' | run members 'done' || exit 1
same "$(parts members)" "k	$((1000 * 2001))" "the sum"
grep -q '^maps  *[2-9]' mnt/jobs/members/status || fail "the file was not split"

say "an error in a later split has its line in the file, and skip-bad its offset"
sed '1800s/$/,extra/' plain.csv >mnt/bad.csv
printf 'input: /bad.csv\n%s\nsplit: 5K\nmap: @select a b\nreduce: @sum\n' "$csv" >spec
run bad failed <spec
has mnt/jobs/bad/error "/bad.csv:1800: 3 fields, but the header has 2"
echo 'skip-bad: 1' | cat spec - | run skips 'done' || exit 1
has mnt/jobs/skips/skipped "/bad.csv:$(head -n 1799 plain.csv | wc -c)	"

say "a command without header still gets a CSV file whole"
awk 'BEGIN { for (i = 0; i < 22000; i++) printf "%01000d\n", i }' >mnt/large.csv
printf 'input: /large.csv\nformat: csv\nmode: check\nmap: cat\nreduce: @count\n' | run whole 'done' || exit 1
has mnt/jobs/whole/plan "/large.csv bytes 0-$((22000 * 1001 - 1))"

say "a built-in that takes whole records never mixes column orders, even of files that submission did not read"
mkdir mnt/many
for i in $(seq 10 29); do printf 'a,b\nk,1\n' >"mnt/many/$i"; done
printf 'b,a\n1,k\n' >mnt/many/14
printf 'input: /many\n%s\nsplit: file\nreduce: @count\n' "$csv" | run mixed failed || exit 1
has mnt/jobs/mixed/error "/many/14:1: the columns differ from those of /many/10"

say "unknown names are refused, also in compressed files"
printf 'input: /in/*.gz\n%s\nmap: @select txet\n' "$csv" | refused 'did you mean "text"?' || exit 1
printf 'input: /in/*.jsonl\nformat: jsonl\nmap: @select .in.lsit\n' | refused 'did you mean ".in.list"?' || exit 1
seq 40000 | sed 's/.*/{"n":&}/' >mnt/large.jsonl
printf 'input: /large.jsonl\nformat: jsonl\nmap: @select .country\n' | refused 'write .country?' || exit 1
printf 'input: /large.jsonl\nformat: jsonl\nmap: @select .country?\n' | run optional 'done' || exit 1

say "mode: check shows the columns and the first records"
printf 'input: /wide.csv\n%s\nmode: check\nwhere: b > 1\nmap: @select b a\n' "$csv" | run check 'done' || exit 1
has mnt/jobs/check/plan "columns    1 a, 2 b"
has mnt/jobs/check/plan "record     [k] [1]"
has mnt/jobs/check/plan "selected   [2] -> [k]"

say "a check fails where the job would, and still shows its preview"
printf 'input: /bad.csv\n%s\nmode: check\nmap: @select a b\n' "$csv" >spec
run faulty failed <spec
has mnt/jobs/faulty/error "/bad.csv:1800: 3 fields"
has mnt/jobs/faulty/plan "selected   [k] -> [1]"
(cd mnt && raftfs-run "$T/faulty.job") >/dev/null 2>&1 && fail "raftfs-run has passed the check"
echo 'skip-bad: 1' | cat spec - | run tolerant 'done' || exit 1
