#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# The seven tests of MIT 6.5840's MapReduce lab, under their names. Its plugins are commands here, and its
# sequential run is a pipe of shell tools.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/books now
chmod 1777 now
for i in $(seq 8); do # eight books of words whose number grows with the book
    seq "$i" 7 $((i * 700)) | tr '0-9' 'a-j' | paste -s -d ' ' | fold -s -w 70 >"mnt/books/pg-$i.txt"
done

run() { # NAME, with its spec on standard input: its output is in ./NAME then, sorted
    cat >"$1.job"
    cp "$1.job" mnt/jobs/ || { cat mnt/jobs/last-error; fail "$1: refused"; }
    timeout 120 cat "mnt/jobs/$1/wait" >"$1.end"
    grep -q '^done' "$1.end" || { cat "mnt/jobs/$1/error"; fail "$1: $(cat "$1.end")"; }
    cat "mnt/jobs/$1"/out/part-* | LC_ALL=C sort >"$1"
}

say "wc"
cat mnt/books/* | tr -cs 'a-z' '\n' | grep . | LC_ALL=C sort | uniq -c | awk '{ print $2 "\t" $1 }' >wc.want
run wc <<'JOB'
input:   /books
split:   file
map:     tr -cs 'a-z' '\n'
reduce:  uniq -c | awk '{ print $2 "\t" $1 }'
reduces: 10
JOB
cmp wc.want wc || fail "wc: differs"

say "indexer"
for book in mnt/books/*; do
    tr -cs 'a-z' '\n' <"$book" | sort -u | sed "s,\$,\t/books/$(basename "$book"),"
done | LC_ALL=C sort | awk -F '\t' '$1 != k { if (NR > 1) print k "\t" n " " v; k = $1; n = 0; v = "" }
    { v = v (n++ ? "," : "") $2 } END { print k "\t" n " " v }' >indexer.want
run indexer <<'JOB'
input:   /books
split:   file
map:     tr -cs 'a-z' '\n' | sort -u | sed "s,\$,\t$MR_INPUT,"
sort:    -k1,2
reduce:
    awk -F '\t' '$1 != k { if (NR > 1) print k "\t" n " " v; k = $1; n = 0; v = "" }
        { v = v (n++ ? "," : "") $2 } END { if (NR) print k "\t" n " " v }'
reduces: 10
JOB
cmp indexer.want indexer || fail "indexer: differs"

# Each task shows itself in ./now and ends when it has seen another one there, or when none comes for a minute.
cat >mnt/meet.sh <<SH
#!/bin/sh
cd "$T/now" || exit
: >"\$1-\$\$"
for i in \$(seq 600); do
    [ "\$(ls | grep -c "^\$1-")" -lt 2 ] || { echo "\$1 met"; break; }
    [ \$i = 600 ] && echo "\$1 alone"
    timeout 0.1 tail -f /dev/null
done
SH
chmod 755 mnt/meet.sh

say "map parallelism"
run mtiming <<'JOB'
input:   /books/pg-1.txt /books/pg-2.txt
split:   file
files:   /meet.sh
map:     cat >/dev/null; ./meet.sh m
backup:  off
JOB
same "$(sort -u mtiming)" "m met" "map tasks"

say "reduce parallelism"
run rtiming <<'JOB'
input:   /books/pg-1.txt
files:   /meet.sh
map:     printf 'a\nb\nc\nd\n'
reduce:  cat >/dev/null; ./meet.sh r
reduces: 2
backup:  off
JOB
same "$(sort -u rtiming)" "r met" "reduce tasks"

say "job count"
run jobcount <<JOB
input:   /books
split:   file
map:     cat >/dev/null; echo run >>"$T/now/count"; echo one
reduce:  @count
backup:  off
JOB
same "$(wc -l <now/count) $(cat jobcount)" "8 one	8" "runs of eight map tasks, and their lines"

say "early exit"
run early_exit <<'JOB'
input:   /books
split:   file
map:     tr -cs 'a-z' '\n'
reduce:  uniq -c | awk '{ print $2 "\t" $1 }'
JOB
cmp wc.want early_exit || fail "early exit: the output is not whole when the wait has ended"

say "crash"
run crash <<'JOB'
input:   /books
split:   file
map:
    case $(od -An -N1 -tu1 /dev/urandom | awk '{ print $1 % 3 }') in
    0) exit 1 ;;
    1) kill -9 $$ ;;
    esac
    tr -cs 'a-z' '\n'
reduce:  uniq -c | awk '{ print $2 "\t" $1 }'
tries:   100
JOB
cmp wc.want crash || fail "crash: differs"
unmount "$T/mnt" || fail "unmount"
