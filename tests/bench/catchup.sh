#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# catchup.sh - what a node is sent that was away for a tenth of the store's writes, and how long it
# takes until the cluster is well again. Prints, asserts nothing.
#
#   sh tests/bench/catchup.sh [MB]     default 10000; needs five times as much space in $TMPDIR
#
# Three nodes and one mount. In the second round the writer goes on at full speed during the catch-up,
# for at most twice as many bytes again. Goals: 1.2 times the bytes, and in the first round 1 times
# the time.
groups=
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
mb=${1:-10000}
away_mb=${AWAY_MB:-$((mb / 10))}
cluster_start 3
cluster_mount mnt || fail "mount"
wait_for 60 ctl rebalance --dry-run || fail "the shards do not come to rest"
head -c 10000000 /dev/urandom >random

write() { # NAME MB: ends early if there is a file `stop`
    for _ in $(seq $(($2 / 10))); do [ -e stop ] || cat random; done >"mnt/$1" && sync "mnt/$1"
}
# By the kernel's count for n3's connections, so with TLS and whatever was sent twice.
received() {
    ss -Htinp state established | awk -v pid="pid=$(node_pid 3)," '
        /^[^ \t]/ { ours = index($0, pid) }
        ours && match($0, /bytes_received:[0-9]+/) { sum += substr($0, RSTART + 15, RLENGTH - 15) }
        END { printf "%.0f\n", sum }'
}
counter() { ctl status --json | jq -r ".nodes[] | select(.node == 3) | .counters.$1"; }

round() { # NAME MB_MEANWHILE
    node_end 3
    began=$(now)
    write "$1" "$away_mb" || fail "write without n3"
    writing=$(since "$began")
    began=$(now)
    node_start 3
    write "$1-meanwhile" "$2" &
    writer=$!
    wait_for 3600 ctl health || fail "the cluster does not become well"
    well=$(since "$began")
    : >stop
    wait $writer || fail "write during the catch-up"
    rm stop
    meanwhile=$(stat -c %s "mnt/$1-meanwhile")
    # A snapshot has a connection of its own, which is closed by now.
    awk -v name="$1" -v missed="${away_mb}e6" -v meanwhile="$meanwhile" -v writing="$writing" -v well="$well" \
        -v sent="$(($(received) + $(counter snapshot_bytes_received)))" -v snapshots="$(counter snapshots_installed)" 'BEGIN {
        printf "%s\tmissed %.0f MB, written in %.1f s; %.0f MB more meanwhile\n", name, missed / 1e6, writing, meanwhile / 1e6
        printf "%s\tsent %.0f MB: %.2f times what was written; %d snapshots\n", name, sent / 1e6, sent / (missed + meanwhile), snapshots
        printf "%s\twell after %.1f s: %.2f times the writing\n", name, well, well / writing }'
}

echo "load $(cut -d' ' -f1 /proc/loadavg)"
write store "$mb" || fail "fill"
round idle 0
round busy $((2 * away_mb))
