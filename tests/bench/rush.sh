#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# rush.sh - many mounts on all four machines write two files each at once, on links that are slower than the machines.
# Then each reads those of the next. An idle mount saves small files meanwhile. Asserts only the data. Needs root.
#
#   sh tests/bench/rush.sh
#   SYSTEMS='raftfs raftfs@/src/old/build/gcc' RUNS=1 sh tests/bench/rush.sh
#
# MOUNTS is their number, 12 by default, and FILE_MB the size of each file, 16. full_links.sh lists the other variables.
# shellcheck source=full_links.sh
. "$(dirname "$0")/full_links.sh"
count=${MOUNTS:-12} file_mb=${FILE_MB:-16}
head -c "${file_mb}M" /dev/urandom >large

write_file() { dd if=large of="mount$1/of$1/$2" bs=1M conv=fsync status=none; } # MOUNT NAME
read_file() { cmp large "mount$1/of$(($1 % count + 1))/$2"; }
all_at_once() { # FUNCTION
    workers=
    for i in $(seq "$count"); do
        for file in first second; do
            "$1" "$i" $file &
            workers="$workers $!"
        done
    done
    for worker in $workers; do wait "$worker" || return; done
}

measure() {
    for i in $(seq "$count"); do
        system_mount_on $((i % machines + 1)) "$T/mount$i" && mkdir "mount$i/of$i" || fail "$system: no mount $i"
    done
    for way in write read; do
        beside save "beside the ${way}s" transfer $way $((2 * count * file_mb)) all_at_once ${way}_file
    done
    case $kind in moosefs | ceph) ;; *) record 'slow parts reported, all runs' "$(slow_verdicts)" ;; esac
}
compare measure
