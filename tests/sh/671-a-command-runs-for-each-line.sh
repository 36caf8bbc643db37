#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/task mr/service/coord
# `each: line` gives a command each line as an argument, and divides even a small file among the slots.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
await_level store

say "line ends, a byte-order mark, empty lines, compression; output without a newline"
mkdir mnt/lists
printf '\357\273\277-n\r\n\r\n $(exit 1) "* \n\ncaf\351\\n\nlast' >mnt/lists/a
gzip <mnt/lists/a >mnt/lists/b.gz
: >mnt/lists/empty
printf '<-n>\n<>\n< $(exit 1) "* >\n<>\n<caf\351\\n>\n<last>\n' >once
sort once once >want
job_expect lines want <<'JOB'
input: /lists
each:  line
map:   printf '<%s>' "$1"
JOB
same "$(cat mnt/jobs/lines/out/part-*)" "$(cat once once)" "the order"
grep -q '^maps *7 ' mnt/jobs/lines/status && grep -q '^items *12 done 12$' mnt/jobs/lines/status ||
    fail "$(cat mnt/jobs/lines/status)"

say "items that end with NUL, and files that are no lines"
printf 'a\nb\0c\r\0' >mnt/nul
printf '2\n3\n' >want
printf 'input: /nul\neach: line\nformat: nul to line\nmap: echo ${#1}\n' | job_expect nul want
printf '\377\376a\0\n\0b\0\n\0' >mnt/wide
printf 'input: /wide\neach: line\nskip-bad: 9\nmap: echo "$1"\n' | job_fails_with wide 'needs plain text'
printf 'a\rb\r' >mnt/mac
printf 'input: /mac\neach: line\nmap: echo "$1"\n' | job_fails_with mac 'CR alone'

say "between other stages, with a reduce, and with more output than is held in memory"
printf 'n\n100000\n0\n20\n' >mnt/table
printf '1\t2\n' >want
job_expect stages want <<'JOB'
input:  /table
header: yes
map:    @identity
then:
each:   line
map:    seq "$1"
reduce: @count
then:
map:    @grep ^1[^0-9]
JOB
echo 100020 >want
printf 'input: /table\neach: line\nok-exit: 0 1\nmap: seq "$1" 2>&-\nthen:\nreduce: wc -l\n' | job_expect count want

say "progress counts the items of a task that still runs"
printf '0\n0\n1000\n' | gzip >mnt/slow.gz
printf 'input: /slow.gz\neach: line\nmap: sleep "$1"\n' >mnt/jobs/slow.job || fail "submit"
wait_for 60 grep '^running  items 2/3 ' mnt/jobs/slow/progress || fail "$(cat mnt/jobs/slow/progress)"
echo kill >mnt/jobs/slow/ctl
