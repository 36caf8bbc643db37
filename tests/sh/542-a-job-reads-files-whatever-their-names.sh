#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# `input:` and `files:` take names with blanks in quotes; what looks like a pattern is explained.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
mkdir "mnt/my books"
echo one >"mnt/my books/vol 1.txt"
echo two >"mnt/my books/vol 2.txt"
echo three >"mnt/it's.txt"
echo four >"mnt/a[1].txt"
# shellcheck disable=SC2016
printf '#!/bin/sh\nsed "s/^/$1 /"\n' >"mnt/my books/mark it"
chmod 755 "mnt/my books/mark it"

say "in quotes, with a backslash, and as they are"
cat >names.job <<'JOB'
input:   "/my books/vol*.txt" /it's.txt
files:   '/my books/mark it=mark' /my\ books/vol\ 1.txt=first
map:     ./mark "$(cat first)"
JOB
cp names.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
timeout 60 cat mnt/jobs/names/wait | grep -q 'done' || fail "$(cat mnt/jobs/names/error)"
same "$(sort mnt/jobs/names/out/*)" "$(printf 'one one\none three\none two')" "the result"

say "a quote that is open, and a name that is a pattern"
refused() { # INPUT TEXT
    printf 'input: %s\nmap: cat\n' "$1" >bad.job
    cp bad.job mnt/jobs/ 2>/dev/null && fail "not refused: $1"
    grep -qF "$2" mnt/jobs/last-error || fail "last-error: $(cat mnt/jobs/last-error)"
}
refused '"/my books/vol 1.txt' 'bad.job:1: input: unterminated quote'
refused '/a[1].txt' 'as a pattern it matches no file (write [[] for [)'
printf 'input: /a[[]1].txt\nmap: cat\n' >bracket.job
cp bracket.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
timeout 60 cat mnt/jobs/bracket/wait | grep -q 'done' || fail "$(cat mnt/jobs/bracket/error)"
same "$(cat mnt/jobs/bracket/out/*)" four "the result"
unmount "$T/mnt" || fail "unmount"
