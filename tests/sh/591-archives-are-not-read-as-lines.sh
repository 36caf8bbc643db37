#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/task mr/local
# What tar and other tools pack reaches a command whole, or fails the job. Compressed input cannot evade the limits.
. "$(dirname "$0")/lib.sh"
PATH=$bin/mr/local:$PATH
run() { printf '%s\n' "$@" >x.job && raftfs-run -m "$T" x.job; }
fails_with() { # TEXT LINE...
    text=$1
    shift
    ! run "$@" >/dev/null 2>err && grep -q "$text" err || fail "$*: '$(cat err)' lacks '$text'"
}
seq 20000 >log

say "each variant of tar, compressed or not"
for format in v7 ustar gnu pax; do
    tar --format=$format -cf plain log && gzip <plain >packed || fail "tar"
    for file in plain packed; do
        fails_with "/$file is a tar archive" "input: /$file" 'map: @grep 7'
        fails_with "/$file is a tar archive" "input: /$file" 'format: csv' 'map: @select 1'
        fails_with "/$file is a tar archive" "input: /$file" 'map: grep -a 7'
        same "$(run "input: /$file" 'split: 4K' 'map: cksum')" "$(cksum <plain)" "$format, $file"
    done
done

say "the remedy works"
fails_with 'feed: files, split: file' 'input: /packed' 'feed: files' 'map: tar xOf in/*'
run 'input: /packed' 'feed: files' 'split: file' 'map: tar xOf in/*' | cmp - log || fail "the members"

say "other containers"
ar rc library log && python3 -m zipfile -c zip log && gzip -k zip &&
    python3 -c 'import sqlite3; sqlite3.connect("db").execute("create table t (a)")' || fail "making them"
for file in library zip zip.gz db; do fails_with "/$file is a.*, not text" "input: /$file" 'reduce: @count'; done

say "a small file with much text meets the limits of built-ins"
yes a b c d | head -c 10000000 | gzip >many.gz
fails_with 'the disk limit' 'input: /many.gz' 'disk: 1M' 'map: @identity'
yes many.gz | head -n 1000 | xargs cat >more.gz
fails_with 'the cpu limit' 'input: /more.gz' 'cpu: 1s' 'map: @words' 'reduce: @count'
