#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/task mr/service mr/local
# A command gets a file that is not text whole and without an added newline. Damaged logs are still read as lines.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
noise() { seq "$1" | gzip -n | tail -c +11; }
spec() { printf '%s\n' 'tries: 1' 'split: 16K' "$@"; }
mkdir mnt/in mnt/packed mnt/logs
noise 100 >mnt/in/small1
noise 200 >mnt/in/small2
noise 100000 >mnt/in/large
{ noise 100001 && echo; } >mnt/in/ends-with-a-newline
{ seq 3000 && noise 100000; } >mnt/in/begins-as-text
head -c 200000 /dev/zero >mnt/in/zeros
for file in mnt/in/*; do
    gzip <"$file" >"mnt/packed/${file##*/}.gz"
    cksum <"$file"
done | sort >sums

say "through a pipe, as files, after decompression and in a later stage"
spec 'input: /in' 'map: cksum' | job_expect piped sums
spec 'input: /in' 'feed: files' "map: cksum in/* | cut -d ' ' -f 1,2" | job_expect files sums
spec 'input: /packed' 'map: cksum' | job_expect packed sums
cksum <mnt/in/large >want
spec 'input: /in/large' 'map: cat' 'then:' 'split: 16K' 'map: cksum' | job_expect staged want

say "skip-bad leaves out such a file as one record"
spec 'input: /in/ends* /packed/ends*' 'skip-bad: 2' 'map: cmp -s - /dev/null' | job_expect skipping /dev/null

say "an incremental job reads all of it again when it grows"
spec 'input: /in/large' 'every: 1s' 'map: cksum' | job_run kept
noise 50000 >>mnt/in/large
cksum <mnt/in/large >want
wait_for 100 job_gives kept want || fail "the update"
echo kill >mnt/jobs/kept/ctl

say "a file that was split between its compressed members gets a warning, with a remedy that works"
bzip2 <mnt/in/large >member && cat member member >mnt/members.bz2
for command in 'wc -l' 'head -c 1' cksum; do
    spec 'input: /members.bz2' "map: $command" >members.job
    "$bin/mr/local/raftfs-run" -m mnt members.job >got 2>said && grep -q 'warning: .*write split: 1T' said ||
        fail "$command: $(cat said)"
done
bzcat mnt/members.bz2 | cksum >want
sed s/16K/1T/ members.job | job_expect remedy want

say "logs are split, and get their last newline"
{ printf 'a\0b caf\351\n' && seq 30000 && printf end; } >mnt/logs/stray
{ head -c 100000 /dev/zero && seq 30001 && printf end; } >mnt/logs/truncated
gzip -k mnt/logs/*
printf 'n\t120008\n' >want
spec 'input: /logs' 'map: printf "n\t"; wc -l' 'reduce: @sum' | job_expect logs want
[ "$(grep -c '/logs/truncated[^.]' mnt/jobs/logs/plan)" -gt 1 ] || fail "$(cat mnt/jobs/logs/plan)"
unmount "$T/mnt" || fail "unmount"
