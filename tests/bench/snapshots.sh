#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# snapshots.sh - what snapshots and clones cost, on the three nodes and the network of fs.sh. Prints each figure beside
# its goal, and asserts nothing. Needs root, and about 3.5 times RM_MB of disk.
#
#   OLD=/src/old/build/gcc sh tests/bench/snapshots.sh                  everything
#   PARTS='cp rm' CP_MB=100 RM_MB=200 RTT_US=1000 sh tests/bench/snapshots.sh
#   IMAGES=/var/tmp/images PARTS=images sh tests/bench/snapshots.sh     only prepares; a busy machine will do
#
#   part    what it measures
#   take    the time to take a snapshot of FEW and of MANY files, and the longest write and fsync meanwhile
#   fs      the workloads of fs.sh on the build OLD, on this one, and on this one with SNAPSHOTS snapshots
#   read    find, grep -r and a large read in a snapshot and in the live tree
#   rm      what a node writes for rm -rf under a snapshot, and how soon the space is free after its removal
#   cp      cp within the mount, against a copy of the bytes
#
#   variable    default                    meaning
#   PARTS       take fs read rm cp
#   RTT_US      0                          round trip between any two machines, in microseconds
#   OLD                                    a build directory from before snapshots; without one that column is left out
#   IMAGES      a temporary directory      keeps the clusters with MANY files and SNAPSHOTS snapshots for later runs
#   FEW MANY    1000 1000000
#   SNAPSHOTS   100
#   RM_MB CP_MB 5120 1024
#   FILES       500                        as for fs.sh; also for `read`
#   FILE_MB     64                         the same
#   WORKLOADS   tar cp git rm write read   as for fs.sh
#   RUNS        3                          figures are medians
delay=${RTT_US:-0}
makes_links=yes
groups=
here=$(realpath "$(dirname "$0")")
[ -z "${IMAGES:-}" ] || IMAGES=$(realpath -m "$IMAGES")
[ -z "${OLD:-}" ] || OLD=$(realpath "$OLD")
. "$here/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$here/fs_systems.sh"
parts=${PARTS:-take fs read rm cp}
images=${IMAGES:-$T/images}
few=${FEW:-1000} many=${MANY:-1000000} snapshots=${SNAPSHOTS:-100}
rm_mb=${RM_MB:-5120} cp_mb=${CP_MB:-1024} file_mb=${FILE_MB:-64} files=${FILES:-500} runs=${RUNS:-3}
workloads=${WORKLOADS:-tar cp git rm write read}
need_fuse
mkdir -p "$images"

calc() { awk "BEGIN { printf \"%.${2:-2}f\", $1 }"; } # EXPRESSION [DECIMALS]
row() { # TITLE DETAIL [VALUE UNIT OPERATOR GOAL]
    if [ $# = 2 ]; then
        printf '%-40s %s\n' "$1" "$2"
        return
    fi
    verdict=$(awk "BEGIN { print ($3 $5 $6 ? \"met\" : \"MISSED\") }")
    printf '%-40s %-38s %10s   goal %-12s %s\n' "$1" "$2" "$3 $4" "$5 $6 $4" "$verdict"
}
timed() { # COMMAND...: prints its seconds
    begin=$(now)
    "$@" >/dev/null || fail "$*"
    since "$begin"
}

# --- clusters ---

start() { system_start "$1" || fail "$1 does not start"; }
stop() { system_stop || fail "the cluster does not stop"; }
remount() { sync "$at" && system_remount || fail "cannot remount"; }

# image NAME FILL: a stopped cluster, made unless it exists. Sets $IMAGE for the system `image`.
image() {
    export IMAGE="$images/$1"
    [ ! -d "$IMAGE" ] || return 0
    echo "making the cluster $1" >&2
    start writeback
    "$2" && sync "$at" && system_unmount || fail "cannot fill $1"
    processes 1 2 3 | xargs kill
    wait_for 120 is_idle 1 2 3 && mv "$data/cluster" "$IMAGE" && rmdir "$data" || fail "cannot save $1"
}
make_files() { # COUNT: empty ones, 1,000 to a directory
    python3 - "$at/files" "$1" <<'END'
import multiprocessing, os, sys
top, count = sys.argv[1], int(sys.argv[2])
def fill(first):
    os.mkdir(f"{top}/{first}")
    directory = os.open(f"{top}/{first}", os.O_RDONLY)
    for i in range(first, min(first + 1000, count)):
        os.mknod(str(i), dir_fd=directory)
    os.close(directory)
os.mkdir(top)
with multiprocessing.get_context("fork").Pool(3) as pool:
    pool.map(fill, range(0, count, 1000))
END
}
fill_many() { make_files "$many"; }
fill_snapshots() {
    mkdir "$at/history" || return
    for i in $(seq "$snapshots"); do seq "$i" 1000 >"$at/history/file" && mkdir "$at/.snap/old$i" || return; done
}
part_images() { image "$many-files" fill_many && image "$snapshots-snapshots" fill_snapshots; }

# Of node 1, in KiB. Its log does not grow with the data.
written_kb() { awk '/^write_bytes/ { print int($2 / 1024) }' "/proc/$(processes 1 | head -n 1)/io"; }
stored_kb() { du -sk --exclude=wal "$data/cluster/n1" 2>/dev/null | cut -f 1; }
# Until the node has flushed and compacted what came before.
settle() {
    for _ in $(seq 30); do
        settle_kb=$(written_kb)
        sleep 2
        [ $(($(written_kb) - settle_kb)) -gt 512 ] || return 0
    done
}
random_mb() { # MIB
    [ -e "$T/random" ] || head -c 16M /dev/urandom >"$T/random"
    for _ in $(seq $((($1 + 15) / 16))); do cat "$T/random"; done | head -c "$1M" | dd bs=1M iflag=fullblock status=none
}

# --- the parts ---

# Prints, in ms: the median time to take a snapshot, and the longest write with fsync during these and between them.
time_takes() {
    python3 - "$at" $((runs + 2)) <<'END'
import os, statistics, sys, threading, time
top, count = sys.argv[1], int(sys.argv[2])
takes, writes, done = [], [], threading.Event()
def timed(spans, action):
    begin = time.monotonic()
    action()
    spans.append((begin, time.monotonic()))
def write():
    file = os.open(f"{top}/written", os.O_WRONLY | os.O_CREAT | os.O_SYNC)
    while not done.wait(0.002):
        timed(writes, lambda: os.pwrite(file, b"x" * 100, 0))
writer = threading.Thread(target=write, daemon=True)
writer.start()
for i in range(count):
    time.sleep(1.2)  # the cluster takes one snapshot a second at most
    timed(takes, lambda: os.mkdir(f"{top}/.snap/take{i}"))
done.set()
writer.join()
def longest(during):
    return max(e - b for b, e in writes if any(b < te and tb < e for tb, te in takes) == during)
print(*(f"{1000 * s:.1f}" for s in (statistics.median(e - b for b, e in takes), longest(True), longest(False))))
END
}
part_take() {
    start raftfs
    make_files "$few" && time_takes >few || fail "snapshots of $few files"
    stop
    image "$many-files" fill_many
    start image
    settle
    time_takes >many || fail "snapshots of $many files"
    stop
    read -r few_ms few_wait few_usual <few
    read -r many_ms many_wait many_usual <many
    row "take, $few and $many files" "$few_ms ms, $many_ms ms" "$(calc "$many_ms / $few_ms")" x '<=' 2
    row "  longest write, $few files" "between snapshots $few_usual ms" "$few_wait" ms '<' 100
    row "  longest write, $many files" "between snapshots $many_usual ms" "$many_wait" ms '<' 100
}

fs_seconds() { # SYSTEM WORKLOAD...: the sum of their medians
    system=$1
    shift
    for name; do grep -F ", $system, $name: " fs.log | awk '{ print $(NF - 1) }' | median; done |
        awk '{ sum += $1 } END { printf "%.3f", sum }'
}
fs_rows() { # SYSTEM GOAL
    for workload in $workloads all; do
        names=$workload
        [ "$workload" != all ] || names=$workloads
        # shellcheck disable=SC2086
        before=$(fs_seconds "$baseline" $names) after=$(fs_seconds "$1" $names)
        row "  $workload" "$before s, $after s" "$(calc "100 * ($after / $before - 1)" 1)" % '<=' "$2"
    done
}
part_fs() {
    image "$snapshots-snapshots" fill_snapshots
    baseline=raftfs${OLD:+@$OLD}
    # A snapshot after each workload makes the next one keep what it overwrites or deletes.
    # shellcheck disable=SC2016
    RAFTFS_BIN=$bin RTT_US=$delay SYSTEMS="${OLD:+$baseline} raftfs image" WORKLOADS=$workloads FILES=$files \
        FILE_MB=$file_mb RUNS=$runs AFTER='[ "$system" != image ] || mkdir ".snap/$workload"' \
        sh "$here/fs.sh" >fs.log 2>&1 || fail "fs.sh"
    [ -z "${OLD:-}" ] || { row "fs.sh without snapshots" "before, now; slower by" && fs_rows raftfs 5; }
    row "fs.sh with $snapshots snapshots" "without${OLD:+ (before)}, with; slower by"
    fs_rows image 15
}

read_find() { find "$1/include" -printf '%s %m %T@ %p\n'; }
read_grep() { grep -r no_such_word "$1/include" || [ $? = 1 ]; }
read_large() { dd if="$1/large" bs=1M status=none; }
part_read() {
    start raftfs
    mkdir "$at/tree" && random_mb "$file_mb" >"$at/tree/large" &&
        (cd /usr && find include -type f | LC_ALL=C sort | head -n "$files" | tar -cf - -T -) | tar -xf - -C "$at/tree" &&
        mkdir "$at/.snap/read" || fail "cannot make the tree"
    for _ in $(seq "$runs"); do
        for how in find grep large; do
            for where in live snapshot; do
                tree=$at/tree
                [ $where = live ] || tree=$at/.snap/read/tree
                remount
                for cache in cold warm; do timed "read_$how" "$tree" >>"read.$how.$cache.$where"; done
            done
        done
    done
    stop
    row "read $files files, $file_mb MiB" "live, in a snapshot"
    for how in find grep large; do
        for cache in cold warm; do
            live=$(median <"read.$how.$cache.live") old=$(median <"read.$how.$cache.snapshot")
            row "  $how, $cache" "$live s, $old s" "$(calc "$old / $live")" x '<=' 1.5
        done
    done
}

is_free() { [ "$(stored_kb)" -lt $((rm_mb * 1024 / 10)) ]; }
part_rm() {
    start raftfs
    mkdir "$at/doomed" || fail "mkdir"
    for i in $(seq $((rm_mb / 16))); do random_mb 16 >"$at/doomed/$i" || fail "cannot write $rm_mb MiB"; done
    mkdir "$at/.snap/rm" || fail "no snapshot"
    settle
    before=$(written_kb)
    rm -rf "$at/doomed" && remount || fail "rm -rf" # an unmount waits for the reclaim
    settle
    kb=$(($(written_kb) - before))
    row "rm -rf of $rm_mb MiB under a snapshot" "a node writes $kb KiB" "$(calc "100 * $kb / 1024 / $rm_mb")" % '<' 1
    before=$(stored_kb) begin=$(now)
    rmdir "$at/.snap/rm" || fail "cannot remove the snapshot"
    wait_for 300 is_free
    row "  90 % free after its removal" "$((before / 1024)) MiB, then $(($(stored_kb) / 1024)) MiB" \
        "$(calc "$(since "$begin")" 0)" s '<' 300
    stop
}

cp_synced() { cp "$@" && sync "$at"; }
part_cp() {
    start raftfs
    random_mb "$cp_mb" >"$at/source" || fail "cannot write $cp_mb MiB"
    remount
    settle
    before=$(stored_kb) before_written=$(written_kb)
    for i in $(seq "$runs"); do timed cp_synced "$at/source" "$at/clone$i"; done >cloned
    settle
    kb=$((($(stored_kb) - before) / runs)) written=$((($(written_kb) - before_written) / runs))
    copied=$(timed cp_synced --reflink=never "$at/source" "$at/copy") cloned=$(median <cloned)
    random_mb "$cp_mb" | cmp - "$at/clone1" || fail "the clone differs"
    stop
    row "cp of $cp_mb MiB" "copied $copied s, cloned $cloned s" "$(calc "$copied / $cloned" 0)" x '>=' 20
    row "  more disk" "$kb KiB; a node writes $written KiB" "$(calc "100 * $kb / 1024 / $cp_mb")" % '<' 1
}

for part in $parts; do command -v "part_$part" >/dev/null || fail "unknown part: $part"; done
lan_start "$delay"
echo "three nodes, round trip $delay us"
for part in $parts; do "part_$part"; done
lan_stop
