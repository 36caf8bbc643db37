#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# `output: /path`: the result of a job is there at once when it is done, and readers never see a mix.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/mnt" || fail "mount"
mkdir mnt/in mnt/reports
ends() { # JOB STATE
    timeout 100 cat "mnt/jobs/$1/wait" >"$T/end" && grep -q "^$2" "$T/end" ||
        { cat "mnt/jobs/$1/error"; fail "$1: $(cat "$T/end"), not $2"; }
}
submit() { cp "$1.job" mnt/jobs/ || { cat mnt/jobs/last-error; fail "cp $1.job"; }; }
refused() { # JOB TEXT
    cp "$1.job" mnt/jobs/ 2>/dev/null && fail "$1.job was not refused"
    grep -qF "$2" mnt/jobs/last-error || fail "last-error: $(cat mnt/jobs/last-error)"
}

# Each round gives 8 parts whose lines all say which round it is.
round() { for i in $(seq 400); do echo "line$i $1"; done >mnt/in/lines; }
cat >report.job <<'JOB'
input:     /in/lines
reduce:    cat
reduces:   8
output:    /reports/today
JOB

say "the result is in two places, and takes its room once"
round 0
submit report
ends report 'done'
same "$(ls mnt/reports/today | wc -l)" 8 "parts"
same "$(cat mnt/reports/today/* | sort)" "$(sort mnt/in/lines)" "the result"
same "$(stat -c %i mnt/reports/today/part-00003)" "$(stat -c %i mnt/jobs/report/out/part-00003)" "the file behind two names"

say "a place that is taken is refused, and the earlier run stays as it is"
refused report '/reports/today exists (write overwrite: yes'
[ -e mnt/jobs/report/out/part-00007 ] || fail "the earlier run was moved"

say "whoever reads it meanwhile has all of one round, from a directory that is open"
echo 'overwrite: yes' >>report.job
read_on() {
    while [ ! -e stop ]; do
        (cd mnt/reports/today && cat part-*) >seen || { cat seen; echo "no result there"; return 1; }
        [ "$(wc -l <seen) $(cut -d ' ' -f 2 seen | sort -u | wc -l)" = '400 1' ] ||
            { echo "a mix:"; sort seen | tail -n 20; return 1; }
    done
}
read_on >reader.txt 2>&1 &
reader=$!
for n in 1 2 3 4 5; do
    round $n
    submit report
    ends report 'done'
    same "$(cut -d ' ' -f 2 mnt/reports/today/part-00000 | sort -u)" $n "the round"
done
touch stop
wait $reader || fail "a reader: $(cat reader.txt)"
same "$(ls -A mnt/reports)" today "what is beside the result"

say "the coordinator dies as it publishes, and one of the two results is there"
round 6
submit report
wait_for 60 grep -q 'reduces   8 done [4-8]' mnt/jobs/report/status || fail "the reduces do not get on"
victim=$(leader)
node_kill "$victim"
ends report 'done'
same "$(cut -d ' ' -f 2 mnt/reports/today/* | sort -u)" 6 "the round"
node_start_and_meet "$victim"

say "of the earlier runs the last two stay"
echo 'keep: 2' >>report.job
submit report
ends report 'done'
two_stay() { [ "$(ls -A mnt/jobs/.history)" = "$(printf 'report.6\nreport.7')" ]; }
wait_for 60 two_stay || fail "$(ls -A mnt/jobs/.history)"
same "$(cat mnt/jobs/.history/report.7/out/* | wc -l)" 400 "lines of an earlier run"
unmount "$T/mnt" || fail "unmount"
