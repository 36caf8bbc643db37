#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/task
# Nothing of a failed run reaches the result. An item is tried again alone, and then `skip-bad` lists it.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
await_level store
files_of() { (cd "$1" && find . -type f ! -name 'part-*' ! -name '.*' | sort | xargs); }

mkdir mnt/in
for name in a c; do seq 1000 | gzip >mnt/in/$name; done
head -c 900 mnt/in/a >"mnt/in/$(printf 'b\tad')"
printf '/in/a\n/in/c\n' >want
unpack() { # NAME KEYS INPUT
    job_expect "$1" want <<JOB
input:    /in
skip-bad: 1
$(printf %b "$2")
map:      echo "\$MR_INPUT"; echo reporter:counter:my,runs,1 >&2; gzip -dc $3 >>"\$MR_OUT/\${MR_INPUT##*/}"
JOB
    same "$(files_of "mnt/jobs/$1/out"), $(files_of "$1.out")" "./a ./c, ./a ./c" "the files of $1"
    same "$(sed -n 's/^my\truns\t//p' "mnt/jobs/$1/counters")" 2 "the counter of $1"
    grep -q ^/in/b "mnt/jobs/$1/skipped" || fail "$1 has skipped $(cat "mnt/jobs/$1/skipped")"
}
unpack pipe 'split: file' -
unpack files 'split: file\nfeed: files' 'in/*'
unpack each 'each: file' '<"$1"'
same "$(tr '\t' '|' <mnt/jobs/each/skipped)" '/in/b\x09ad|exit status 1|gzip: stdin: unexpected end of file' "skipped"

say "without output files, split: file blames no file for what fails in a whole attempt"
for feed in pipe files; do
    job_run "node-$feed" <<JOB
input:    /in/a
split:    file
feed:     $feed
skip-bad: 1
map:      [ "\$MR_ATTEMPT" -gt 1 ] && echo good
JOB
    same "$(cat "mnt/jobs/node-$feed"/out/part-*)" good "the result with feed: $feed"
done
printf '#!/bin/sh\ngzip -dc >"$MR_OUT/${MR_INPUT##*/}"\n' >mnt/unpack && chmod 755 mnt/unpack
printf 'input: /in\nsplit: file\nskip-bad: 1\nmap: /unpack\n' | job_run script
same "$(files_of mnt/jobs/script/out)" "./a ./c" "the files of a script"

say "another run gets the file again, but never one that has been changed"
seq 1000 | sort >want
job_expect again want <<'JOB'
input: /in/a
each:  file
map:   zcat <"$1" && rm "$1" && ! mkdir .mr-tried 2>&-
JOB
job_fails_with changed 'exit status 1 at /in/a' <<'JOB'
input: /in/a
each:  file
map:   [ "$(head -c 1 "$1")" = x ] || { printf x 1<>"$1"; exit 1; }
JOB

say "too many failures, and a missing program"
printf 'input: /in\neach: file\nskip-bad: 2\nmap: false\n' | job_fails_with many skip-bad
printf 'input: /in\neach: file\nskip-bad: 9\nmap: no-such-program "$1"\n' | job_fails_with missing 'not found'

say "a limit ends one item, and its task goes on"
cat >bad <<'LINES'
cd "$MR_OUT"; truncate -s 700K a b
yes
kill -9 $$
mkdir "$MR_OUT/d"; touch "$MR_OUT/d/a"; ln -s a "$MR_OUT/d/link"; chmod 500 "$MR_OUT/d"
LINES
{ cat bad && echo 'echo good'; } | gzip >mnt/commands.gz
echo good >want
printf 'input: /commands.gz\neach: line\nskip-bad: 4\ntries: 1\ndisk: 1M\nmap: eval "$1"\n' | job_expect limits want
cut -f 3- mnt/jobs/limits/skipped | cmp - bad || fail "skipped: $(cat mnt/jobs/limits/skipped)"
same "$(files_of mnt/jobs/limits/out)" "" "files of failed items"

printf '1000\n0\n' | gzip >mnt/times.gz
printf 'input: /times.gz\neach: line\nskip-bad: 2\ntries: 2\ntimeout: 2s\nmap: echo "$1"; sleep "$1"\n' | job_run hangs
same "$(cat mnt/jobs/hangs/out/part-*)" 0 "the output"
same "$(cut -f 2 mnt/jobs/hangs/skipped)" "no progress for 2 s (timeout)" "the reason"
