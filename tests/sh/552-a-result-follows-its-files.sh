#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# `every: 1s`: the result of a job stays true while files come, change and go.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/mnt" || fail "mount"
mkdir mnt/logs
cat >pages.job <<'JOB'
input:   /logs
map:     cut -d ' ' -f 2
reduce:  @count
reduces: 4
every:   1s
tries:   1
JOB

# What shell tools make of the files as they are now.
truth() { cat mnt/logs/* | cut -d ' ' -f 2 | sort | uniq -c | awk -v OFS='\t' '{ print $2, $1 }' | sort; }
result() { cat mnt/jobs/pages/out/part-* 2>/dev/null | sort; }
is_true() { [ "$(result)" = "$(truth)" ]; }
follows() { # WHAT
    wait_for 60 is_true || { cat mnt/jobs/pages/status mnt/jobs/pages/error; fail "after $1: $(result)"; }
}
# In one write: the mount flushes after a second, and an update would count the lines that have arrived.
lines() { seq 50 | awk -v n="$1" '{ print "user" $1, "/page" $1 * n % 17 }'; }
for n in $(seq 20); do lines "$n" >"mnt/logs/day$n"; done
cp pages.job mnt/jobs/ || { cat mnt/jobs/last-error; fail "cp pages.job"; }
follows "the start"

# Whoever reads, reads all of one result: each is made of whole files with 50 lines.
read_on() {
    while [ ! -e stop ]; do
        (cd mnt/jobs/pages/out && cat part-*) >seen 2>/dev/null || continue # there were two updates meanwhile
        sum=$(awk '{ n += $2 } END { print n % 50 }' seen)
        [ "$sum" = 0 ] || { echo "a mix:"; cat seen; return 1; }
    done
}
read_on >reader.txt 2>&1 &
reader=$!

say "files come, change and go"
for n in 1 2 3; do
    lines $((n + 20)) >"mnt/logs/new$n"
    follows "a new file"
    lines $((n + 40)) >new && mv new "mnt/logs/day$n"
    follows "a changed file"
    rm "mnt/logs/day$((n + 10))"
    follows "a removed file"
done

say "a node dies, and another coordinator goes on"
victim=$(leader)
node_kill "$victim"
lines 77 >mnt/logs/late
follows "the death of a node"
node_start_and_meet "$victim"

say "all nodes start anew"
for n in 1 2 3; do node_kill $n; done
for n in 1 2 3; do node_start $n; done
lines 78 >mnt/logs/later
follows "a new start"
touch stop
wait $reader || fail "a reader: $(cat reader.txt)"

say "a file that cannot be read leaves the last result, and error says so"
before=$(result)
printf 'no gzip' >mnt/logs/bad.gz
wait_for 60 grep -q 'bad.gz' mnt/jobs/pages/error || fail "error: $(cat mnt/jobs/pages/error)"
same "$(result)" "$before" "the result"
rm mnt/logs/bad.gz
no_error() { [ ! -s mnt/jobs/pages/error ]; }
wait_for 60 no_error || fail "error: $(cat mnt/jobs/pages/error)"

say "kill ends it, and the result stays"
echo kill >mnt/jobs/pages/ctl
grep -q killed mnt/jobs/pages/wait || fail "wait: $(cat mnt/jobs/pages/wait)"
same "$(result)" "$before" "the result"
unmount "$T/mnt" || fail "unmount"
