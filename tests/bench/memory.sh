#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# memory.sh - how much memory a mount takes that has seen many files. Prints, asserts nothing.
#
#   sh tests/bench/memory.sh [FILES [WRITERS]]     default 1,000,000 and 8
#
# A private cluster of one node. The files are empty, in 100 directories. One mount makes them; another one
# then looks at all of them twice (find -ls). The cache is bounded (VOLUME_CACHE in fs/cache/cache.h), but each inode that
# the kernel keeps takes a reference (fs/orphan/refs.c).
. "$(dirname "$0")/../lib/bench.sh"
files=${1:-1000000}
writers=${2:-8}
each=$(((files + 99) / 100))

memory() { # WHAT
    for pid in $(server_pid mnt); do
        awk -v what="$1" '/VmRSS/ { now = $2 } /VmHWM/ { most = $2 }
            END { printf "%s\t%.0f MB, at most %.0f MB\n", what, now / 1024, most / 1024 }' "/proc/$pid/status"
    done
}
write() { # WRITER
    dir=$1
    while [ "$dir" -lt 100 ]; do
        mkdir "mnt/$dir" && (
            cd "mnt/$dir" || exit
            i=0
            while [ "$i" -lt "$each" ]; do
                : >"file-$i" || exit
                i=$((i + 1))
            done
        ) || return
        dir=$((dir + writers))
    done
}

embedded_mount mnt || fail "mount"
memory "new"
begin=$(now)
writing=
for w in $(seq 0 $((writers - 1))); do
    write "$w" &
    writing="$writing $!"
done
for pid in $writing; do wait "$pid" || fail "a writer"; done
memory "$((each * 100)) files made in $(since "$begin") s"
unmount mnt || fail "umount"
embedded_mount mnt || fail "mount"
for look in first second; do
    begin=$(now)
    seen=$(find mnt/[0-9]* -type f -ls | wc -l)
    memory "$look find -ls of $seen files in $(since "$begin") s"
done
