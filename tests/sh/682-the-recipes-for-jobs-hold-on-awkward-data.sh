#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man
# The manual shows its jobs on a few lines. Here those with commands get files that are split, and keys that awk takes
# for equal numbers. sh/592 does the same for DuckDB.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
export LC_ALL=C
example() { sed -n "/^\\$ cat >jobs\/$1.job/,/^EOF/p" "$top/man/raftfs-job.5" | sed '1d; $d; s/\\e/\\/g'; }
run() {
    cat >spec
    { grep -Eq '^split:|@grep -n' spec || echo 'split: 64K'; cat spec; } >x.job
    "$bin/mr/local/raftfs-run" -m "$T" x.job
}
gives() { run >got && sort -o want want && sort got | diff want - || fail "$1"; }
keys='0 07 7 1e3 1000 12345678901234567890 12345678901234567891 ann'
each_key() { for key in $keys; do seq -f "$(printf %b "$1" | sed "s/KEY/$key/")" "$2" "$3"; done; } # FORMAT FROM TO
mkdir books logs

yes '"Inf, inf: nan."' | head -n 20000 | tee books/a.txt >books/b.txt
printf '%s\t40000\n' Inf inf nan >want
example wc | gives "counting words"
example wc-sh | gives "counting words with commands"
printf '%s\t/books/a.txt,/books/b.txt\n' Inf inf nan >want
example index | gives "the inverted index"

each_key 'KEY %g /shop' 1 2000 >logs/a.log
each_key 'KEY %g /shop' 2000 2000 >want
example last | gives "the latest record"
grep -n shop logs/a.log | sed 's|^|/logs/a.log:|' >want
gzip </dev/null >logs/b.log.gz
example grep | gives "searching logs"
printf '/shop\t16000\n' >want
example pages | gives "counting pages"

each_key 'KEY\t%g' 1 2000 >values
each_key 'KEY\t%g' 1998 2000 >want
{ echo 'input: /values' && recipe raftfs-job.5 largest; } | gives "the three largest values"

for from in 1 991; do each_key '- - KEY - - - /a,%g' $from 1000; done >logs/access.log
each_key 'KEY\t/a,%g\t2' 991 1000 >want
recipe raftfs-job.5 stages | gives "the pages of each country"

seq -f 'ERROR %g' 20000 >want
tar czf logs/a.tar.gz want values
recipe raftfs-job.5 archives | gives "searching archives"
head -c 20000 logs/a.tar.gz | gunzip 2>/dev/null | gzip >logs/b.tar.gz
! recipe raftfs-job.5 archives | run >/dev/null || fail "a truncated archive is accepted"

mkdir sales
sed -n '/^\$ cat >median.py/,/^EOF/p' "$top/man/raftfs-job.5" | sed '1d; $d' >median.py
{ echo city,amount && yes 07,500 | head -n 30000 && printf '%s\n' 7,1.49 '"Köln, DE",0.40'; } >sales/a.csv
printf '%s\n' 07,500.0 7,1.49 '"Köln, DE",0.4' >want
example median | gives "the median in Python"
