#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# Built-ins and commands get the text of compressed files, beside that of plain ones; a file that cannot be unpacked
# whole fails the job by its name.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"

mkdir text mnt/logs mnt/bad # text/a.gz is what /logs/a.gz shall be read as
for file in plain a.gz b.zst c.bz2 d.xz e.lz4 members.gz; do
    seq 30000 | awk -v name="${file%.*}" '{ print name $1 % 977, $1 * 7919 % 10007 }' >text/$file
done
# More than the piece of a file that a sample for `range` takes.
openssl enc -aes-128-ctr -K 1 -iv 1 </dev/zero 2>&- | base64 -w 60 | head -n 40000 >text/large.gz
cp text/plain mnt/logs/plain
gzip -c <text/large.gz >mnt/logs/large.gz
gzip -c <text/a.gz >mnt/logs/a.gz
zstd -qc <text/b.zst >mnt/logs/b.zst
bzip2 -c <text/c.bz2 >mnt/logs/c.bz2
xz -c <text/d.xz >mnt/logs/d.xz
lz4 -qc <text/e.lz4 >mnt/logs/e.lz4
{ head -n 20000 text/members.gz | gzip; tail -n 10000 text/members.gz | head -c -1 | gzip; } >mnt/logs/members.gz

job() { # NAME SPEC
    printf '%b\n' "$2" >"mnt/jobs/$1.job"
    [ -d "mnt/jobs/$1" ] || fail "$1: $(cat mnt/jobs/last-error)"
}
ended() { # NAME STATE
    timeout 60 cat "mnt/jobs/$1/wait" | grep -q "^$2" || { cat "mnt/jobs/$1/error"; fail "$1 is not $2"; }
}
# The output of a job, in any order, is what stands in `want`.
gives_want() { # NAME
    ended "$1" "done"
    LC_ALL=C sort "mnt/jobs/$1/out"/part-* >got
    LC_ALL=C sort want | diff - got | head -n 5 | grep . && fail "$1 differs"
}

job grep 'input: /logs\nmap: @grep -n " 77$"'
job words 'input: /logs/*\nmap: @words\nreduce: @count'
job command 'input: /logs/*\nmap: awk -v f="$MR_INPUT" "{ n += \\$2 } END { print f, NR, n }"'
job range 'input: /logs/*\nsort: -k2,2n -k1,1\nsep: SPACE\npartition: range\nreduces: 3\nreduce: cat'
job as-it-is 'input: /logs/*.gz\nsplit: file\nmap: gzip -t && echo "$MR_INPUT"'

(cd text && grep -n ' 77$' -- *) | sed 's,^,/logs/,' >want
gives_want grep
cat text/* | tr -cs A-Za-z '\n' | LC_ALL=C sort | uniq -c | awk '{ print $2 "\t" $1 }' >want
gives_want words
(cd text && for f in *; do awk -v f="/logs/$f" '{ n += $2 } END { print f, NR, n }' "$f"; done) >want
gives_want command
printf '/logs/%s.gz\n' a large members >want
gives_want as-it-is
ended range "done"
LC_ALL=C sort -s -k2,2n -k1,1 text/* >want
cat mnt/jobs/range/out/part-* | cmp - want || fail "ranges differ"

say "files that cannot be unpacked whole"
head -c 20000 mnt/logs/a.gz >mnt/bad/half.gz
cp text/plain mnt/bad/plain.zst
: >mnt/bad/empty.xz
for file in half.gz plain.zst empty.xz; do
    name=${file%.*}
    job "$name" "input: /logs/a.gz /bad/$file\nmap: cat"
    ended "$name" failed
    grep "/bad/$file" "mnt/jobs/$name/error" || fail "the error does not name $file: $(cat "mnt/jobs/$name/error")"
done
say "a small file with a line that has no end"
head -c 20000000 /dev/zero | gzip >mnt/bad/endless.gz
job endless 'input: /logs/a.gz /bad/endless.gz\ntries: 1\nmap: @grep x'
ended endless failed
grep '/bad/endless.gz: a line is longer than 16 MiB' mnt/jobs/endless/error || fail "$(cat mnt/jobs/endless/error)"
unmount "$T/mnt" || fail "unmount"
