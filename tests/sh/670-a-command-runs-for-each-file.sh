#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/task mr/local
# `each: file` gives a command each file as it is, and its place in the result. raftfs-run does the same.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
. "$top/tests/lib/recipe.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
await_level store
has_files() { # JOB DIR
    diff -r -x '.*' "$2" "mnt/jobs/$1/out" || fail "the files of $1"
    diff -r "$2" "$1.out" || fail "the files of $1 in raftfs-run"
}
run_both() { job_run "$1" && "$bin/mr/local/raftfs-run" -m mnt "$1.job" || fail "$1 in raftfs-run"; }

say "any name and any contents; the command may destroy its copy, and finds a clean directory"
mkdir -p 'photos/a b/c'
for name in -rf part-1.jpg 'a b/c/$(exit 1);"*' "$(printf 'latin\351')" "$(printf 'two\nlines')"; do
    printf %s "$name" >"photos/$name"
done
for i in $(seq 32); do echo "$i" >"photos/0$i"; done # enough to share tasks
: >photos/empty.gz
seq 1000 | gzip >photos/packed.gz
seq 600000 | tr 1 '\0' >photos/large
touch -d @1000000000 photos/large
cp -a photos mnt/ || fail "copy"
run_both copy <<'JOB'
input:    /photos/**
each:     file
pipefail: yes
tries:    1
map:      mkdir work && cd work && [ "${1##*/}" = "${MR_INPUT##*/}" ] && cat "$1" | cat >"$2" && echo spoiled >"$1"
JOB
has_files copy photos
diff -r photos mnt/photos || fail "the input has changed"
same "$(cat mnt/jobs/copy/progress)" "done  items 40/40 100%" "progress"
! grep skipped mnt/jobs/copy/status || fail "an empty file counts as skipped"

say "a script gets the arguments, and the file has its time"
printf '#!/bin/sh\necho "$(stat -c %%Y "$1") ${2#"$MR_OUT"}"\n' >mnt/script && chmod 755 mnt/script
echo '1000000000 /large' >want
printf 'input: /photos/large\neach: file\nmap: /script\n' | job_expect script want

say "files go to the worker in batches, and disk is the limit of one item"
mkdir many
seq 3 >mnt/three
for i in 1 2 3; do truncate -s 700K "many/$i" && (cd many && seq -f "$i-%g" 40 | xargs touch); done
gzip mnt/three # so that the items share a task
run_both batches <<'JOB'
input:      /three.gz
each:       line
disk:       1M
out-format: gz
map:        mkdir work && cd "$MR_OUT" && truncate -s 700K "$1" && seq -f "$1-%g" 40 | xargs touch
JOB
has_files batches many

say "a command that searches its directory finds side inputs, and nothing of other items"
mkdir mnt/numbers && cp photos/0* mnt/numbers/ && echo side >mnt/side || fail "copy"
{ seq 32 && yes side | head -n 32; } | sort >want
job_expect search want <<'JOB'
input: /numbers
each:  file
files: /side
map:   cp "$1" "$2" && cp "$1" "$TMPDIR/0" && grep -rh '' . && find . "$HOME" -name '0*' -delete
JOB
diff -r -x '.*' -x 'part-*' mnt/numbers mnt/jobs/search/out || fail "the files of search"

say "mistakes"
printf 'input: /side\neach: file\nmap: echo "${2%%%%.*}.png"\n' >cut.job
expect_fail cp cut.job mnt/jobs/ -- 'Invalid argument'
grep -q 'one percent sign' mnt/jobs/last-error || fail "$(cat mnt/jobs/last-error)"
mkdir mnt/one mnt/two && echo 1 >mnt/one/x && echo 2 >mnt/two/x
printf 'input: /one /two\neach: file\nmap: cp "$1" "$2"\n' | job_fails_with twice 'MR_OUT/x '
printf 'input: /three.gz\neach: line\nmap: echo "$1" >"$MR_OUT/x"\n' | job_fails_with in-task 'MR_OUT/x '
printf 'input: /three.gz\neach: line\nmap: cd "$MR_OUT"; touch x $(seq -f "$1-%%g" 64)\n' | job_fails_with in-batches 'MR_OUT/x '
printf 'input: /one\neach: file\nmap: sha256sum\n' | job_fails_with stdin 'reads standard input'
printf 'input: /one\neach: file\nmap: cp "$1" "${2%%.*}.png"\n' | job_fails_with suffix 'no suffix to remove) at /one/x'
printf 'input: /one\neach: file\nmap: cp "$1" "$2"\nthen:\nmap: cat\n' | job_fails_with early 'only the last stage'
expect_fail "$bin/mr/local/raftfs-run" -m mnt -o missing/out copy.job -- 'with -o'

say "it counts whether all items are skipped or without output, not only those of one task"
warns() { # NAME COMMAND WARNING
    printf 'input: /one /two\neach: file\nskip-bad: 5\nmap: %s\n' "$2" | job_run "$1"
    "$bin/mr/local/raftfs-run" -m mnt "$1.job" >/dev/null 2>messages || fail "$(cat messages)"
    same "$(sed -n 's/^warning *\(.*\) (.*/\1/p' "mnt/jobs/$1/status")" "$3" "the warning of $1"
    same "$(sed -n 's/^raftfs-run: warning: \(.*\) (.*/\1/p' messages)" "$3" "that of $1 in raftfs-run"
}
printf 'input: /one /two\neach: file\nskip-bad: 5\nmap: gzip --bogus "$1"\n' | job_fails_with all-bad 'every item failed'
grep -q bogus mnt/jobs/all-bad/tasks/*/*/stderr || fail "the whole message is missing"
warns in-place 'gzip "$1"' 'no item has any output'
warns one-bad 'grep 2 "$1"' ''
warns one-file 'grep -q 1 "$1" || touch "$2"' ''

say "the error of an update that cannot be delivered ends with a newline"
printf 'input: /two\neach: file\nmap: cp "$1" "$2"\noutput: /copies\nevery: 100ms\n' | job_run kept
same "$(tr '\0' '|' <mnt/copies/.extra-files)" 'x|' "the list of files"
touch mnt/copies/mine mnt/two/y
wait_for 120 grep -q 'complete result' mnt/jobs/kept/error || fail "$(cat mnt/jobs/kept/status)"
same "$(tr '\n' '|' <mnt/jobs/kept/error | tail -c 2)" '.|' "the end of the error"
echo kill >mnt/jobs/kept/ctl

say "the manual's checksums, each night"
rm mnt/photos/0*
echo a >'mnt/photos/back\slash'
{ recipe raftfs-job.5 checksums && printf 'output: /sums\noverwrite: yes\n'; } >pack.job
recipe raftfs-job.5 run-job >run-job
night() { env -i HOME="$T" PATH=/usr/bin:/bin sh -c "$(recipe raftfs-job.5 job-crontab | cut -d ' ' -f 6-)" >mail 2>&1; }
for files in 10 11; do
    echo new >mnt/photos/$files
    night && [ ! -s mail ] || fail "cron mails: $(cat mail)"
    same "$(cd mnt && cat sums/part-* | sha256sum -c | grep -ac 'OK$')" $files "right checksums"
done
printf 'input: /photos/1?\neach: file\nskip-bad: 1\nmap: printenv MR_INPUT | grep 10\n' >pack.job
night && grep -q '^skipped.* records 1' mail || fail "after a skipped item cron mails: $(cat mail)"
printf 'input: /one\neach: file\nmap: true\n' >pack.job
night && grep -q '^warning' mail || fail "after a warning cron mails: $(cat mail)"
printf 'input: /one\neach: file\nmap: exit 3\n' >pack.job
! night && grep -q 'exit status 3 at /one/x' mail || fail "after a failure cron mails: $(cat mail)"
