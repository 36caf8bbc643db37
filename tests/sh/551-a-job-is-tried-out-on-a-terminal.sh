#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/local
# raftfs-run gives the bytes that the cluster gives, and shows what the commands say.
. "$(dirname "$0")/lib.sh"
need_fuse
PATH=$bin/mr/local:$PATH
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/in mnt/in/more mnt/scripts
for i in 1 2 3 4 5; do
    awk -v s="$i" 'BEGIN { srand(s); for (i = 0; i < 4000; i++) print "user" int(rand() * 300) "\t" int(rand() * 1000) "\tpage " i }' >"mnt/in/$i"
done
gzip <mnt/in/5 >mnt/in/more/6.gz
printf '#!/bin/sh\nexec grep -v "$(cat "$1")"\n' >mnt/scripts/without.sh
echo user1 >mnt/scripts/user
chmod 755 mnt/scripts/without.sh

both_agree() { # NAME, its spec on standard input
    cat >"$1.job"
    (cd mnt && raftfs-run "$T/$1.job") >"$1.here" || fail "$1: raftfs-run"
    cp "$1.job" mnt/jobs/ || fail "$1: $(cat mnt/jobs/last-error)"
    timeout 100 cat "mnt/jobs/$1/wait" | grep -q '^done' || fail "$1: $(cat "mnt/jobs/$1/error")"
    [ -s "$1.here" ] || fail "$1: no output"
    cat "mnt/jobs/$1"/out/part-* | cmp - "$1.here" || fail "$1: the cluster says something else"
}

say "built-ins, a command with an order of its own, a compressed file, files that are brought along"
both_agree count <<'JOB'
input: /in/**/*
reduce: @count
reduces: 1
JOB
both_agree last <<'JOB'
input: /in/*
split: 20K
map: ./without.sh user
files: /scripts/without.sh /scripts/user
sort: -k1,1 -k2,2nr
reduce: awk -F'\t' '$1 != user { print; user = $1 }'
reduces: 1
JOB
both_agree grep <<'JOB'
input: /in/3 /in/more/*
map: @grep -n 'page 77'
JOB

say "two stages, of which the second reads what the first has made"
both_agree stages <<'JOB'
input: /in/*
split: 20K
map: cut -f 1
reduce: @count
reduces: 1
then:
map: awk -v OFS='\t' -v task="$MR_TASK" '{ print $2, task }'
reduce: uniq -c
reduces: 1
JOB

say "what a command says is seen, and its failure is told"
printf 'input: /in/*\nmap: cat >$MR_OUT/$MR_TASK; echo "at $MR_INPUT" >&2; [ $MR_INPUT != /in/3 ]\nsplit: file\n' >bad.job
raftfs-run -m mnt bad.job >out 2>err && fail "a job that fails ended with 0"
same "$(cat err)" "at /in/1
at /in/2
at /in/3
raftfs-run: m-00002: exit status 1 at /in/3" "standard error"
cmp bad.out/m-00001 mnt/in/2 || fail "no file from MR_OUT"

say "it refuses to decompress a file twice, as the cluster does"
seq 10 | gzip >mnt/log.gz || fail "gzip"
printf 'input: /log.gz\nmap: zcat | wc -l\n' >twice.job
raftfs-run -m mnt twice.job >out 2>err && fail "it printed $(cat out)"
grep -q 'would do it again' err || fail "standard error: $(cat err)"

say "who has seen enough may go"
printf 'input: /in/*\nmap: cat\n' >cat.job
raftfs-run -m mnt cat.job 2>err | head -n 1 >out
same "$(cat err)" "" "standard error"
same "$(cat out)" "$(head -n 1 mnt/in/1)" "the first line"

say "when it is killed, nothing of it stays"
mkdir tmp
printf 'input: /in/1\nmap: exec tail -f %s/endless\n' "$T" >endless.job
: >endless
TMPDIR=$T/tmp raftfs-run -m mnt endless.job &
run=$!
runs() { pgrep -f "tail -f $T/endless"; }
wait_for 30 runs || fail "it does not begin"
kill -KILL $run
nothing_stays() { [ -z "$(ls tmp)" ] && ! runs; }
wait_for 30 nothing_stays || fail "left: $(find tmp) $(runs)"
unmount "$T/mnt" || fail "unmount"
