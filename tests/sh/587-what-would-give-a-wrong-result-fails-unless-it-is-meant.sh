#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/task mr/table mr/local
# Where a result would probably be wrong, the job fails. The remedy in each error works, and right results stay.
# shellcheck disable=SC2016 # the commands are those of jobs
. "$(dirname "$0")/lib.sh"
PATH=$bin/mr/local:$PATH
run() { printf '%s\n' "$@" >x.job && raftfs-run -m "$T" x.job; }
fails_with() { # TEXT LINE...
    text=$1
    shift
    ! run "$@" >out 2>err && grep -v warning: err | grep -qF -- "$text" || fail "$*: '$(cat out err)' lacks the error '$text'"
}
gives() { # WORDS LINE...
    want=$1
    shift
    run "$@" >out 2>err || fail "$*: $(cat err)"
    same "$(xargs <out)" "$want" "$*"
}
files() { # TEXT...
    rm -rf t && mkdir t && n=0 || fail "mkdir"
    for text; do n=$((n + 1)) && printf '%b' "$text" >"t/$n"; done
}
csv='input: /t
format: csv
header: yes'

say "a column has moved"
files 'city,amount\nRome,10\n' 'city,shop,amount\nRome,7,20\n'
for map in 'cut -d, -f1,2' "awk -F, '{ print \$2 }'" "awk -F, '{ print }'" 'sed s/a/b/' 'cut -d, -f1-' 'cut -f1'; do
    fails_with 'x.job:1: /t/2:1: "amount" is column 3 here, but column 2' "$csv" "map: $map"
done
fails_with 'is column 3 here' "$csv" 'split: file' 'map: cut -d, -f2'
fails_with 'is column 3 here' "$csv" 'map: grep Rome' 'reduce: cut -d, -f2'
gives 'Rome,30' "$csv" 'map: @select city amount' 'reduce: @sum'
gives '10 20' "$csv" "map: cat | awk -F, '{ print \$NF }' # MR_HEADER"
gives '10 20' "$csv" 'split: file' "map: awk -F, '{ print \$NF }'"
gives '10 20' "$csv" 'feed: files' "map: echo n; awk -F, 'FNR > 1 { print \$NF }' in/*"

say "commands that read only what has not moved"
gives 'Rome Rome' "$csv" 'map: cut -d, -f1 | sort'
gives 'Rome Rome' "$csv" "map: awk -F, '\$1 != \"\" { print \$1 }'"
gives '1 1' "$csv" 'map: wc -l'
gives 'Rome,7,20' "$csv" 'map: grep 7' 'ok-exit: 0 1'

say "a script decides, as a side input or on the machine"
echo 'case $MR_HEADER in *shop*) cut -d, -f3 ;; *) cut -d, -f2 ;; esac' >by-name && echo 'cut -d, -f2' >by-place
gives '10 20' "$csv" 'files: /by-name' 'map: sh by-name'
gives '10 20' "$csv" "map: sh $T/by-name"
{ cat by-name && printf 'exit\n\0'; } >compiled && cp compiled database && chmod +x compiled
gives '10 20' "$csv" "map: sh $T/compiled"
fails_with 'is column 3 here' "$csv" "map: test -s $T/database && cut -d, -f2"
fails_with 'is column 3 here' "$csv" 'files: /by-place' 'map: sh by-place'
gives '10 20' "$csv" 'files: /database' 'map: sh database'

say "only a compiled program is searched to its end"
truncate -s 9M padding && cat padding by-name >model && { tr '\0' x <padding && cat by-name; } >list || fail "padding"
fails_with 'is column 3 here' "$csv" 'files: /model /list /by-place' 'map: sh by-place'
chmod +x model list
fails_with 'is column 3 here' "$csv" "map: test -s $T/list && cut -d, -f2"
gives '10 7' "$csv" 'files: /model /by-place' 'map: sh by-place'

say "columns may be added at the end, or renamed, but not swapped there"
files 'city,amount\nRome,10\n' 'city,Amount,a,b\nRome,20,1,2\n' 'town,sum\nRome,30\n'
gives '10 20 30' "$csv" 'map: env cut -d, -f2'
printf 'city,amount,b,a\nRome,40,2,1\n' >t/4
fails_with '"b" is column 3 here, but column 4 in /t/2' "$csv" 'map: cut -d, -f3'

say "an added column moves between two tasks, in files that are not sampled"
files && for n in $(seq 10 49); do printf 'city,amount\nRome,1\n' >"t/$n"; done
printf 'city,amount,a,b,b\nRome,1,2,3,3\n' >t/11 && printf 'city,amount,c,a\nRome,1,4,2\n' >t/48
fails_with '"a" is column 4 here, but column 3 in /t/11' "$csv" 'split: file' 'map: cut -d, -f3'
run "$csv" 'split: file' 'map: cut -d, -f2' >out 2>err || fail "$(cat err)"
run "$csv" 'map: cut -d, -f3 # MR_HEADER' >out 2>err || fail "$(cat err)"
rm t/48 && run "$csv" 'map: cat' >out 2>err || fail "$(cat err)"

say "a file has no header"
files 'city,amount\nRome,10\n' 'Bonn,20\nNice,30\n'
fails_with '/t/2 seems to begin with a row' "$csv" 'map: cut -d, -f2'
fails_with '/t/2 seems to begin with a row' "$csv" 'map: @select - 2' 'reduce: @sum'
gives '10 30' 'input: /t' 'format: csv' 'skip-lines: 1' 'map: @select 2'
files 'country,total\nDE,1\n' 'country,2025\nFR,2\n'
gives '1 2' "$csv" 'map: @select 2'

say "a row of another width cannot be reordered"
files 'a,b\n1,10\n' 'b,a\n20,2\n3,0,3\n40,4\n'
fails_with 'x.job:1: /t/2:3: the record has another number of fields' "$csv" 'map: cat'
gives '1,10 2,20 4,40' "$csv" 'map: cat' 'skip-bad: 1'
gives '1,10 20,2 3,0,3 40,4' 'input: /t' 'format: csv' 'skip-lines: 1' 'map: cat'
files 'a,b\n1,10\n' 'b,a\n20,2\n# only a warning\n3,0,3\n'
fails_with '/t/2:4: the record has another number of fields' "$csv" 'map: cat'

say "names between blanks"
blanks='input: /t
sep: BLANKS
header: yes'
files 'NAME SIZE STATE\nplan 10 ok\nreport 2026 20 ok\n'
fails_with 'x.job:1: /t/1:3: the line has another number of fields' "$blanks" 'map: @select SIZE'
files 'NAME SIZE NOTE\nplan 10 ok\nreport 20\n'
fails_with 'use numbers' "$blanks" 'map: @select SIZE'
gives '10 20' "$blanks" 'map: @select 2'
files 'USER RSS CMD\nann 10 sh -c x\nann 20 top\n'
gives '10 20' "$blanks" 'map: @select RSS'
files 'USER RSS CMD\nann 20 sh -c x\n10 sh\n'
fails_with 'use numbers' "$blanks" 'map: @select RSS'

say "a filter reads an archive"
printf '\nfound\n' >log && tar cf a.tar log && gzip -k a.tar || fail "tar"
fails_with 'the comment # MR_INPUT' 'input: /a.tar' 'map: grep -a found'
fails_with 'the comment # MR_INPUT' 'input: /a.tar' 'map: grep -a found' 'mode: check'
fails_with 'the comment # MR_INPUT' 'input: /a.tar.gz' 'map: grep -a found'
gzip -k log || fail "gzip"
gives 'found found found' 'input: /a.tar /a.tar.gz /log.gz' 'map: grep -a found # MR_INPUT'
gives found 'input: /a.tar' 'split: file' 'map: grep -a found'
gives found 'input: /a.tar.gz' 'split: file' 'map: zcat | grep -a found'

say "a filter gets a file that stays compressed"
fails_with 'write split: 1T' 'input: /log.gz' 'split: file' 'map: wc -l'
gives 2 'input: /log.gz' 'split: 1T' 'map: wc -l'
gives "$(wc -l <log.gz)" 'input: /log.gz' 'split: file' 'map: wc -l # MR_INPUT'
gives "$(wc -c <log.gz)" 'input: /log.gz' 'split: file' 'map: wc -c'

say "a binary file is split between its members"
head -c 300000 /dev/urandom | bzip2 >member && yes member | head -n 80 | xargs cat >big.bz2 || fail "bzip2"
fails_with 'write split: 1T; or split: 16M' 'input: /big.bz2' 'map: wc -c'
gives 24000000 'input: /big.bz2' 'split: 1T' 'map: wc -c'
run 'input: /big.bz2' 'split: 16M' 'map: wc -c' >out 2>err || fail "$(cat err)"

say "a command misses a file in in/"
mkdir mixed && echo 1 >mixed/a.csv && echo 2 >mixed/b.txt
mixed='input: /mixed
feed: files
split: file'
fails_with 'the comment # in/*' "$mixed" 'map: cat in/*.csv; true'
gives 1 "$mixed" 'map: cat in/*.csv; true # in/*'

say "all suffixes are cut off"
files 'x' && mv t/1 t/a.b.c
fails_with 'x.job:1: map: ${2%%.*} is outside the result' 'input: /t' 'each: file' 'map: echo "${2%%.*}"'
fails_with 'is outside the result' 'input: /t' 'each: file' 'map: echo "${2%%.[a-z]*}"'
gives a 'input: /t' 'each: file' 'map: n=${2##*/}; basename "${2%/*}/${n%%.*}"'
gives a.b 'input: /t' 'each: file' 'map: basename "${2%%.c}"'
gives a.b.c 'input: /t' 'each: file' 'map: basename "${2%%.[jJ][pP]*}"'
gives '' 'input: /t' 'each: file' 'map: x=$2; : "${x%%.*}"'

say "a row would become the header of the next stage"
files 'city,n\nBonn,1\nNice,2\n'
next='then:
format: csv
header: yes
map: @select 2'
double="awk -F, -v OFS=, '{ print \$1, \$2 * 7 }' | tac"
fails_with 'takes "Nice,14" for a header' "$csv" "map: $double" "$next"
gives '14 7' "$csv" "map: $double" 'out-columns: a,b' "$next"
gives 7 "$csv" "map: $double # MR_HEADER" "$next"
gives '1 2' "$csv" 'map: echo land,$((2000 + 25)); cat' "$next"

say "a later stage has forgotten sep, and skips what it cannot read"
sums='input: /t/1
sep: ;
reduce: @sum
then:'
files 'a;1\nb;2\n'
fails_with 'write sep: TAB' "$sums" 'reduce: @sum' 'skip-bad: 5'
gives '' "$sums" 'reduce: @sum' 'skip-bad: 5' 'sep: TAB'

say "a reduce command is promised an order by a field that is not there"
fails_with 'remove that key' "$sums" 'sep: ;' 'sort: -k1,1 -k3,3nr' 'reduce: cat'
gives 'a;1 b;2' "$sums" 'sep: ;' 'sort: -k1,1' 'reduce: cat'

say "a no-break space has joined two words of null"
null=$(printf 'null: NULL\302\240NA')
files 'k,v\na,NA\na,x\n'
fails_with 'not even "NA"' "$csv" "$null" 'map: @select k' 'reduce: @count v'
printf 'k,v\na,NULL\302\240NA\n' >t/2
gives a,2 "$csv" "$null" 'map: @select k' 'reduce: @count v'

say "a command reads standard input on a disk without access times"
if mkdir noatime && unshare -m mount -t tmpfs -o noatime none noatime 2>/dev/null; then
    run() {
        printf '%s\n' "$@" >x.job &&
            unshare -m sh -c 'mount -t tmpfs -o noatime none noatime && TMPDIR=$0/noatime raftfs-run -m "$0" x.job' "$T"
    }
    fails_with 'add </dev/null' 'input: /log' 'feed: files' 'map: sort'
    gives found 'input: /log' 'feed: files' 'map: sort </dev/null; find in -type f -exec cat {} +'
fi
