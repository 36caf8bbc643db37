#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# Binary files are converted one by one into $MR_OUT, and appear together, the same as from a loop in a shell.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/photos mnt/photos/old mnt/www want
for i in $(seq 40); do # images of 64 x 64 grey dots: a head of text, then bytes of any value
    dir=photos; [ $((i % 4)) = 0 ] && dir=photos/old
    { printf 'P5\n64 64\n255\n'; openssl enc -aes-128-ctr -nosalt -K "$i" -iv 0 </dev/zero 2>/dev/null | head -c 4096; } \
        >"mnt/$dir/photo $i.pgm"
done

# Makes the dark half of the greys light, and the light half dark.
cat >negative.sh <<'SH'
#!/bin/sh
head -c 13
tr '\000-\177\200-\377' '\200-\377\000-\177'
SH
chmod 755 negative.sh
cp negative.sh mnt/
cat >negatives.job <<'JOB'
input:     /photos/**/*.pgm
split:     file
files:     /negative.sh
map:
    sub=$(dirname "${MR_INPUT#/photos/}")
    mkdir -p "$MR_OUT/$sub"
    ./negative.sh > "$MR_OUT/$sub/$(basename "$MR_INPUT" .pgm) negative.pgm"
output:    /www/photos
overwrite: yes
JOB
convert() { # as the job does, in a loop
    rm -rf want/*
    (cd mnt/photos && find . -type f) | while read -r f; do
        mkdir -p "want/$(dirname "$f")"
        ./negative.sh <"mnt/photos/$f" >"want/${f%.pgm} negative.pgm"
    done
}
check() {
    convert
    cp negatives.job mnt/jobs/ || fail "$(cat mnt/jobs/last-error)"
    timeout 100 cat mnt/jobs/negatives/wait | grep -q '^done' || fail "$(cat mnt/jobs/negatives/error)"
    for result in mnt/www/photos mnt/jobs/negatives/out; do
        diff -r -x 'part-*' -x '.extra-files' want "$result" || fail "$result is not what the loop gives"
    done
}

say "forty images, some in a directory below"
check
same "$(find mnt/www/photos -name '*.pgm' | wc -l)" 40 "images"
same "$(stat -c '%U %a' "mnt/www/photos/photo 1 negative.pgm")" "$(id -un) 644" "owner and mode"

say "some are new and some are gone, and the result is replaced as a whole"
cp "mnt/photos/photo 1.pgm" mnt/photos/new.pgm
rm mnt/photos/old/*
check
[ ! -e mnt/www/photos/old ] || fail "old files are still there"
unmount "$T/mnt" || fail "unmount"
