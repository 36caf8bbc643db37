#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# recall.sh - what it costs a writer that other mounts have its files in their caches: they are told before
# each change. Prints, asserts nothing.
#
#   sh tests/bench/recall.sh [FILES [ROUNDS [MOUNTS...]]]      default 200, 5, and 0 1 10 other mounts
#
# Three TLS nodes. In each round every other mount looks at the files and reads them until it asks the
# cluster nothing more. Then one program changes the mode of each file, and after another look one
# writes a line to each. Medians of the rounds.
. "$(dirname "$0")/../lib/bench.sh"
command -v getfattr >/dev/null || skip "no getfattr"
files=${1:-200}
rounds=${2:-5}
if [ $# -gt 2 ]; then shift 2; else set -- 0 1 10; fi

requests() { getfattr -n raftfs.requests --only-values "$1"; }
look() { find "$1/files" -type f -ls -exec cat {} + >/dev/null; }
has_all() { # MOUNT
    before=$(requests "$1")
    look "$1"
    [ "$(requests "$1")" = "$before" ]
}
all_look() {
    for other in $others; do wait_for 20 has_all "$other" || fail "$other keeps asking"; done
}
chmods() { chmod "$mode" writer/files/*; }
writes() {
    for file in writer/files/*; do echo "$round" >"$file"; done
}
rate() { # CHANGES
    begin=$(now)
    "$1" || fail "$1"
    since "$begin" | awk -v n="$files" '{ print n / $1 }' >>"$1.$count"
}

cluster_start 3
cluster_mount writer || fail "mount"
mkdir writer/files
for i in $(seq "$files"); do echo "$i" >"writer/files/$i"; done
others=
count=0
printf 'other mounts\tchmods/s\twrites/s\n'
for want; do
    while [ "$count" -lt "$want" ]; do
        count=$((count + 1))
        cluster_mount "other$count" || fail "mount"
        others="$others other$count"
    done
    for round in $(seq "$rounds"); do
        mode=$((600 + round % 2 * 4))
        all_look
        rate chmods
        all_look
        rate writes
    done
    printf '%s\t%.0f\t%.0f\n' "$count" "$(median <"chmods.$count")" "$(median <"writes.$count")"
done
