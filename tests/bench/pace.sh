#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# pace.sh - how fast a shard moves and a replica is rebuilt, in an idle cluster and beside a writer of
# small files. Prints, asserts nothing. Needs root, and about ten times MIB on the disk.
#
#   [MIB=2048] [RTT_US=1000] [SYNCS='fast slow'] sh tests/bench/pace.sh      slow syncs take 10 ms longer
#
# The ratio is to the rate at which a mount wrote the same data. Goals: 0.7 when idle; 0.33 beside the
# writer, which keeps 0.5 of its speed and never waits 2 s. There is one shard, so the writer uses the one that moves.
export RTT_US="${RTT_US-1000}"
if [ $# -eq 0 ]; then
    for syncs in ${SYNCS:-fast slow}; do sh "$0" "$syncs" || exit; done
    exit
fi
syncs=$1
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
mib=$(((${MIB:-2048} + 31) / 32 * 32))
[ "$syncs" = fast ] || . "$top/tests/lib/slow_disk.sh"

raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --shards 1 --groups 1 >init.log || fail "raftfsctl init"
sed -i '/^balance /d' cluster/n?.conf
nodes_start 3
await_shards
{ ctl group create --gid 2 && ctl group join 2; } >/dev/null || fail "make group 2"
cluster_mount mnt || fail "mount"
[ "$syncs" = fast ] || : >disk/slow-sync

# The file `file_times` has the end of each small file.
start_writer() { # DIR
    : >file_times
    python3 -uc '
import itertools, os, sys, time
for i in itertools.count():
    if i % 1000 == 0:
        os.makedirs(f"{sys.argv[1]}/{i // 1000}")
    with open(f"{sys.argv[1]}/{i // 1000}/{i}", "wb") as f:
        f.write(os.urandom(4096))
    print(time.time())' "$1" >file_times &
    writer=$!
    kill_at_end $writer
    wait_for 60 has_written_since "$(now)" 5 || fail "the writer does not start"
}
has_written_since() { tail -n 1 file_times | awk -v t="$1" -v more="${2:-0}" '{ last = $1 } END { exit last <= t + more }'; }

# The writer's own speed is taken first, because the nodes still delete files for a while after a move.
start_writer mnt/alone
kill $writer
wait $writer 2>/dev/null
files_per_second=$(awk 'NR == 1 { first = $1 } END { print (NR - 1) / ($1 - first) }' file_times)

head -c 32M /dev/urandom >data
began=$(now)
for _ in $(seq $((mib / 32))); do cat data; done >mnt/large && sync mnt/large || fail "fill"
write_seconds=$(since "$began")
awk -v mib=$mib -v s="$write_seconds" -v what="$syncs syncs, round trip of ${RTT_US:-0} us, load $(cut -d' ' -f1 /proc/loadavg)" \
    'BEGIN { printf "%s: a mount writes %d MiB at %.0f MiB/s\n", what, mib, mib / s }'

owner() { ctl config --json | jq '.owners[0]'; }
# These two set $began and $ended.
move() {
    to=$((3 - $(owner)))
    began=$(now)
    ctl --timeout 3600 shard move 0 $to >move.log 2>&1 || fail "shard move: $(cat move.log)"
    ended=$(now)
}
has_logged() { tail -n "+$lines" "n$victim.log" | grep -qE "$1"; }
rebuild() {
    gid=$(owner)
    victim=$(ctl status --json | jq "[1, 2, 3] - [.groups[] | select(.gid == 0 or .gid == $gid).leader] | first")
    node_end "$victim"
    rm -r "cluster/n$victim/groups/$gid"
    lines=$(wc -l <"n$victim.log")
    node_start "$victim"
    wait_for 60 has_logged snapshot-receive || fail "n$victim is sent no state"
    began=$(now)
    wait_for 3600 has_logged 'snapshot-(installed|verified)' || fail "n$victim is not rebuilt"
    ended=$(now)
    wait_for 600 health || fail "the cluster is not well"
}

report() {
    awk -v what="$1" -v mib=$mib -v w="$write_seconds" -v began="$began" -v ended="$ended" -v alone="$files_per_second" '
        $1 > began && $1 <= ended { during++ }
        $1 > began && last < ended && $1 - last > longest { longest = $1 - last }
        { last = $1 }
        END {
            s = ended - began
            printf "  %-24s %5.0f MiB/s, ratio %.2f", what, mib / s, w / s
            if (NR)
                printf "; it keeps %.2f of %.0f files/s, longest wait %.2f s", during / s / alone, alone, longest
            print ""
        }' file_times
}

: >file_times
for what in rebuild move; do
    $what
    report "$what, idle"
done
start_writer mnt/beside
for what in rebuild move; do
    $what
    wait_for 60 has_written_since "$ended" || fail "the writer has stopped"
    report "$what beside a writer"
done
kill $writer
