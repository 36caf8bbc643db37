#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: mr/task
# Records that end in a NUL, have a fixed length or are CSV: jobs agree with sort -z and Python's csv.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
embedded_mount "$T/mnt" || fail "mount"

run() { # NAME STATE: the spec is on standard input
    cat >"$1.job"
    cp "$1.job" mnt/jobs/ || { cat mnt/jobs/last-error; fail "$1 is refused"; }
    timeout 120 cat "mnt/jobs/$1/wait" | grep -q "^$2" || {
        cat "mnt/jobs/$1/status" "mnt/jobs/$1/error"
        fail "$1 is not $2"
    }
}
parts() { cat "mnt/jobs/$1"/out/part-*; }
counter() { sed -n "s/^raftfs\t$2\t//p" "mnt/jobs/$1/counters"; }
refused() { # TEXT: the spec is on standard input
    cat >refused.job
    cp refused.job mnt/jobs/ 2>/dev/null && fail "taken: $(cat refused.job)"
    grep -qF -- "$1" mnt/jobs/last-error || { cat mnt/jobs/last-error; fail "it does not say: $1"; }
}

cat >make.py <<'PY'
import csv, random, sys
r = random.Random(7)
names = ['ann', 'b, c', 'd "e"', 'f\ng', '', ' h', 'i"j', 'k\tl']
with open('nul', 'wb') as f:
    f.write(b'\0'.join(bytes(r.choice(b'ab\n\t\x01\xff') for _ in range(r.randrange(9))) + b'\t%d' % i for i in range(20000)))
with open('fixed', 'wb') as f:
    for i in range(20000):
        f.write(bytes(r.choice(b'\0\1\2\t\n~') for _ in range(6)) + b'%06d' % i)
for name in 'one', 'two':
    with open(name + '.csv', 'w', newline='') as f:
        w = csv.writer(f, lineterminator='\n' if name == 'one' else '\r\n')
        for i in range(5000):
            w.writerow([r.choice(names), r.randrange(1000)] + ([r.choice(names)] if r.random() < .5 else []))
PY
python3 make.py || fail "make the input"
cp nul fixed one.csv mnt/

say "NUL: sorted like sort -z, in pieces that are cut anywhere"
for map in @identity cat; do
    run nul 'done' <<JOB
input:  /nul
format: nul
split:  5K
map:    $map
reduce: @sort
JOB
    LC_ALL=C sort -z nul >want
    parts nul | cmp - want || fail "sorted with map: $map"
    same "$(counter nul map-input-records)" 20000 "records of $map"
    same "$(counter nul reduce-output-records)" 20000 "records that come out"
done
run nul 'done' <<'JOB'
input:  /nul
format: nul
sort:   -k1,1r -k2,2n
reduces: 1
reduce: cat
JOB
LC_ALL=C sort -z -s -t "$(printf '\t')" -k1,1r -k2,2n nul >want
parts nul | cmp - want || fail "sorted by fields"
run nul 'done' <<'JOB'
input:  /nul
format: nul
map:    @grep 'ab|ba'
JOB
LC_ALL=C grep -azE 'ab|ba' nul >want
parts nul | tr '\0\n' '\n ' | LC_ALL=C sort >got
tr '\0\n' '\n ' <want | LC_ALL=C sort | cmp - got || fail "@grep beside grep -z"

say "names of files become lines"
mkdir mnt/names && touch "mnt/names/a b" "mnt/names/c
d"
find mnt/names -type f -print0 >found && cp found mnt/found
run names 'done' <<'JOB'
input:  /found
format: nul to line
map:    xargs -0 -n 1 sh -c 'printf "%s" "$0" | wc -l'
reduce: @count
JOB
same "$(parts names | sort | tr '\t\n' ' ,')" "0 1,1 1," "newlines in the names"

say "fixed: by the first six bytes, whatever they are"
run fixed 'done' <<'JOB'
input:     /fixed
format:    fixed 12
split:     5K
sort:      -k1.1,1.6
partition: range
reduces:   3
reduce:    @identity
JOB
python3 -c "
d = open('fixed', 'rb').read()
open('want', 'wb').write(b''.join(sorted((d[i:i+12] for i in range(0, len(d), 12)), key=lambda x: x[:6])))"
parts fixed | cmp - want || fail "sorted"
same "$(counter fixed reduce-output-records)" 20000 "fixed records"
gzip -k fixed && cp fixed.gz mnt/
run packed 'done' <<'JOB'
input:   /fixed.gz
format:  fixed 12 to line
map:     python3 -c "
    import sys
    while r := sys.stdin.buffer.read(12): print('sum', int(r[6:]), sep='\t')"
reduce:  @sum
JOB
same "$(parts packed)" "sum	199990000" "numbers from records that were compressed"
python3 -c "
import random
open('large', 'wb').write(random.Random(1).randbytes(1800000))"
gzip -k large && cp large.gz mnt/
for map in @identity cat; do # the sample for the ranges ends within a record
    run large 'done' <<JOB
input:   /large.gz
format:  fixed 12
map:     $map
reduces: 2
reduce:  @sort
JOB
    python3 -c "
d = open('large', 'rb').read()
open('want', 'wb').write(b''.join(sorted(d[i:i+12] for i in range(0, len(d), 12))))"
    parts large | cmp - want || fail "a compressed file sorted with map: $map"
done
printf x >>fixed && cp fixed mnt/odd
for map in @identity cat; do
    printf 'input: /odd\nformat: fixed 12\nmap: %s\n' "$map" | run odd failed || exit 1
    grep -q "/odd ends in the middle of a record of 12 bytes" mnt/jobs/odd/error || fail "the reason"
done

say "CSV: fields in quotes, with separators and newlines"
cp two.csv mnt/
cat >want.py <<'PY'
import collections, csv, sys
rows = [x for f in ('one.csv', 'two.csv') for x in csv.reader(open(f, newline=''))]
out = csv.writer(sys.stdout, lineterminator='\n')
n, s = collections.Counter(), collections.Counter()
for x in rows:
    n[x[0]] += 1
    s[x[0]] += int(x[1])
if sys.argv[1] == 'count':
    out.writerows(sorted(n.items()))
elif sys.argv[1] == 'sum':
    out.writerows(sorted(s.items()))
elif sys.argv[1] == 'sort':
    out.writerows(sorted(rows, key=lambda x: (x[0].encode(), -int(x[1]))))
else:
    out.writerows(sorted(csv.reader(sys.stdin)) if sys.argv[1] == 'sorted' else csv.reader(sys.stdin))
PY
csv() { printf 'input: /one.csv /two.csv\nformat: csv\n%s\n' "$2" | run "$1" 'done' || exit 1; }
csv count 'reduce: @count'
python3 want.py count >want
parts count | python3 want.py sorted | cmp - want || fail "@count"
same "$(counter count map-input-records)" 10000 "records"
csv sum 'map: python3 -c "
    import csv, sys
    csv.writer(sys.stdout).writerows(x[:2] for x in csv.reader(sys.stdin))"
reduce: @sum'
python3 want.py sum >want
parts sum | python3 want.py sorted | cmp - want || fail "@sum"
csv sort 'sort: -k1,1 -k2,2nr
partition: range
reduces: 3
reduce: cat'
python3 want.py sort >want
parts sort | python3 want.py as-it-is | cmp - want || fail "sorted by fields"
python3 -c "
for i in range(50000): print('\"k' + 29 * '\\n' + '%d\",1' % (i % 9))" >mnt/long.csv
run long 'done' <<'JOB' # the sample for the ranges ends within quotes
input:     /long.csv
format:    csv
map:       python3 -c "
    import csv, sys
    csv.writer(sys.stdout).writerows(x[:2] for x in csv.reader(sys.stdin))"
partition: range
sort:      -k1,1
reduces:   2
reduce:    @sum
JOB
same "$(parts long | grep -c '^[0-8]",555[56]$')" 9 "sums of long fields"
printf 'a,"b\n' >mnt/open.csv
printf 'input: /open.csv\nformat: csv\nmap: @identity\n' | run open failed || exit 1
grep -q "/open.csv ends inside quotes" mnt/jobs/open/error || fail "the reason"

say "a bad record with a newline in it is left out whole"
printf 'a,1\n"b\nbad",2\nc,3\n' >mnt/bad.csv
run bad 'done' <<'JOB'
input:    /bad.csv
format:   csv
skip-bad: 1
map:      sh -c 'x=$(cat; echo .); case $x in *bad*) exit 1 ;; esac; printf %s "${x%.}"'
JOB
same "$(parts bad | tr '\n' ';')" "a,1;c,3;" "the good records"
same "$(tr '\n' ';' <mnt/jobs/bad/skipped)" '/bad.csv:4	exit status 1	"b;bad",2;' "the bad record"

say "what makes no sense is refused"
printf 'input: /nul\nformat: fixed 8\nreduce: @count\n' | refused "write fixed 8 to line" || exit 1
printf 'input: /nul\nformat: csv to line\nmap: @identity\n' | refused "only a map command, @words" || exit 1
printf 'input: /nul\nformat: csv\nmap: cat\nthen:\nformat: csv\nsplit: 1M\nmap: cat\n' | refused "cannot be split" || exit 1
printf 'input: /nul\nformat: csv\nsep: "\nmap: cat\n' | refused "a quote cannot separate" || exit 1
printf 'input: /nul\nformat: xml\nmap: cat\n' | refused "is not line, nul, fixed or csv" || exit 1

unmount "$T/mnt" || fail "unmount"
