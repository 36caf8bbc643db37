#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/jobs mr/service
# `resume` runs only the items that are left, and gives the result of a new job.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
await_level store
: >runs && chmod 666 runs
resume() { # NAME
    : >runs
    echo resume >"mnt/jobs/$1/ctl" || fail "$(cat mnt/jobs/last-error)"
    grep -q ^done "mnt/jobs/$1/wait" || fail "$(cat "mnt/jobs/$1/error")"
}
skip_7() { # NAME COMMAND KEY...
    name=$1 command=$2
    shift 2
    touch bad-7
    printf '%s\n' 'each: line' 'skip-bad: 1' "map: echo \$1 >>$T/runs; $command; [ ! -e $T/bad-\$1 ]" "$@" | job_run "$name"
    rm bad-7
}

items=$(by_tier 100 10000)
say "one of $items items"
seq "$items" >mnt/list
skip_7 list 'echo $1' 'input: /list' 'snapshot: yes'
same "$(xargs <mnt/jobs/list/ctl)" "kill resume" "the commands"
has_no_snapshot() { raftfsctl -c store/admin.conf snapshot list >snapshots && ! grep job-list snapshots; }
wait_for 60 has_no_snapshot || fail "the ended job holds its snapshot"
resume list
same "$(cat runs)" 7 "the commands that have run"
cat mnt/jobs/list/out/part-* | cmp - mnt/list || fail "the result"

say "compressed input and output, behind a header row"
seq 9 | gzip >mnt/list.gz
{ echo n && seq 100000 999999; } >want
for format in gz zst; do
    skip_7 $format 'seq ${1}00000 ${1}99999' 'input: /list.gz' "out-format: $format" 'out-header: yes' 'out-columns: n'
    resume $format
    same "$(cat runs)" 7 "the commands that have run"
    zstd -dc "mnt/jobs/$format"/out/part-* | cmp - want || fail "the result as $format"
done

say "the saved work of a private job is closed, and so is its next result"
mkdir -m 700 mnt/home
skip_7 private 'touch $MR_OUT/$1' 'input: /list.gz' 'output: /home/result'
same "$(stat -c %a mnt/jobs/private/.work-1)" 700 "the mode of the saved work"
rm -r mnt/jobs/private/out
resume private
same "$(stat -c %a mnt/jobs/private/out) $(cd mnt/home/result && echo *)" "700 $(seq -s ' ' 9)" "the result"

say "an output that was closed meanwhile"
skip_7 open 'echo $1' 'input: /list.gz' 'output: /result'
chmod 700 mnt/result
! echo resume 2>/dev/null >mnt/jobs/open/ctl && grep -q 'chmod go=' mnt/jobs/last-error || fail "it is not refused"
chmod go= mnt/jobs/open
resume open

say "a script that is named through a mount point must not have changed"
for command in "$T/mnt/s.sh" "sh $T/mnt/s.sh \$1" "true;sh -c 'sh \"/elsewhere/s.sh\"' || true"; do
    printf '#!/bin/sh\necho v1\n' >mnt/s.sh && chmod +x mnt/s.sh
    skip_7 script "true || $command" 'input: /list.gz'
    sed -i s/v1/v2/ mnt/s.sh
    ! echo resume 2>/dev/null >mnt/jobs/script/ctl && grep -q '/s.sh has changed' mnt/jobs/last-error || fail "not refused: $command"
done

say "an unchanged script and a log are no obstacle"
skip_7 script "true || $T/mnt/s.sh 2>> $T/mnt/log" 'input: /list.gz'
echo line >>mnt/log
resume script
! echo resume 2>/dev/null >mnt/jobs/script/ctl && grep -q 'mode: keep' mnt/jobs/last-error || fail "no advice for new input"

say "a resume that adds skip-bad counts the items of tasks that had finished"
mkdir mnt/pair && echo 1 >mnt/pair/a && echo x >mnt/pair/b
printf '%s\n' 'input: /pair' 'each: file' 'tries: 1' \
    "map: grep -v x \$1 || { until [ -e $T/go ]; do sleep 0.1; done; false; } # this is no wait" >pair.job
cp pair.job mnt/jobs
wait_for 60 grep -q '^maps  *2 done 1 ' mnt/jobs/pair/status || fail "$(cat mnt/jobs/pair/status mnt/jobs/pair/error)"
touch go && grep -q ^failed mnt/jobs/pair/wait || fail "it has not failed"
echo 'resume skip-bad: 1' >mnt/jobs/pair/ctl && grep -q ^done mnt/jobs/pair/wait || fail "$(cat mnt/jobs/pair/error)"
same "$(cat mnt/jobs/pair/out/part-*)" 1 "the result"

say "the error counts the runs of an item, and its command can be pasted"
mkdir mnt/parts && echo a >mnt/parts/part-00000 && touch bad-part
printf '%s\n' 'input: /parts' 'each: file' "map: [ ! -e $T/bad-part ] && tee \$2 <\$1" >part.job
cp part.job mnt/jobs && grep -q ^failed mnt/jobs/part/wait || fail "it has not failed"
grep -q 'the last of 4 runs' mnt/jobs/part/error || fail "$(cat mnt/jobs/part/error)"
rm bad-part
(cd mnt && sh -c "$(sed -n 's/^To go on.*: //p' jobs/part/error)") || fail "$(cat mnt/jobs/part/error)"

say "an item's file has the name of a part"
grep -q ^failed mnt/jobs/part/wait && grep -q 'has the name of a part' mnt/jobs/part/error || fail "$(cat mnt/jobs/part/error)"
