#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# resume.sh - the commands that a batch repeats when it is resumed, and the memory of its coordinator. Asserts the results.
#
#   ITEMS=10000 EACH=line sh tests/bench/resume.sh [skip] [fail] [kill]
#
# Three nodes with two slots each. The item in the middle is skipped, or fails the job, or the job is killed when half
# of the commands have run. After the kill a new item is put first, so the coordinator must move all finished ones
# to other tasks.
groups=
. "$(dirname "$0")/../lib/bench.sh"
: "${ITEMS:=10000}" "${EACH:=line}"
parts=${*:-skip fail kill} middle=$((1000000 + ITEMS / 2))

make_input() { # FIRST
    seq "$1" $((1000000 + ITEMS)) >list
    if [ "$EACH" = line ]; then cp list mnt/in/list; else (cd mnt/in && xargs -P 8 -n 500 touch) <list; fi || fail "the input"
}
add_item() {
    sed -i 1i1000000 list
    if [ "$EACH" = line ]; then cp list mnt/in/list; else touch mnt/in/1000000; fi || fail "a new item"
}
submit() { # KEY
    : >runs && chmod 666 runs
    printf '%s\n' 'input: /in' "each: $EACH" "$1" "map: n=\${1##*/}; echo \$n >>$T/runs; echo \$n; [ ! -e $T/bad-\$n ]" >mnt/jobs/j.job ||
        fail "$(cat mnt/jobs/last-error)"
}
ends() { grep -q "^$1" mnt/jobs/j/wait || fail "$(cat mnt/jobs/j/wait mnt/jobs/j/error)"; }
is_half_done() { [ "$(stat -c %s runs)" -ge $((4 * ITEMS)) ]; }
memory() {
    for i in 1 2 3; do
        awk -v node="n$i" '/^VmHWM/ { printf "%s %d MiB  ", node, $2 / 1024 }' "/proc/$(node_pid $i)/status"
    done
}
resume() { # WHAT
    tasks=$(awk '$1 == "maps" { print $2 - $4 " of " $2 " tasks were unfinished, " $6 " running" }' mnt/jobs/j/status)
    sort -u runs >first && : >runs && rm -f bad-*
    begin=$(date +%s)
    echo resume >mnt/jobs/j/ctl || fail "$(cat mnt/jobs/last-error)"
    ends 'done'
    cat mnt/jobs/j/out/part-* | cmp - list || fail "the result"
    echo "$1: $(wc -l <first) items had run; $tasks"
    echo "  resume: $(wc -l <runs) commands in $(($(date +%s) - begin)) s, $(sort runs | comm -12 - first | wc -l) of them repeated"
    echo "  peak memory: $(memory)"
}

raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" >init.log || fail "init"
for i in 1 2 3; do echo "job-slots = 2" >>"cluster/n$i.conf"; done
nodes_start 3
jobs_may_use "$T"
await_level cluster
cluster_mount "$T/mnt" && mkdir mnt/in || fail "mount"
make_input 1000001
echo "n$(leader) leads; peak memory: $(memory)"
for part in $parts; do
    case $part in
    skip) touch bad-$middle && submit 'skip-bad: 1' && ends 'done' ;;
    fail) touch bad-$middle && submit '' && ends failed ;;
    kill) submit '' && wait_for 3600 is_half_done && echo kill >mnt/jobs/j/ctl && ends killed && add_item ;;
    *) false ;;
    esac || fail "$part"
    resume "$part"
done
