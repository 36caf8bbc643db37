#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# Another program fills the disk while a write-back mount has a log, and another mount waits for that one. health names
# three ways out. A larger disk and removing other files lose nothing; an eviction ends the wait at once.
# The short form tries only the first.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
tmpfs_mount cluster 800m
cluster_start 1
writeback_mount a && cluster_mount "$T/b" || fail "mount"
head -c 100M /dev/urandom >b/old && sync b/old || fail "the file that is removed later"
cat >strand.py <<'PY'
"""Saves files in a directory until they are logged, then saves `last` and stops the mount."""
import os, signal, sys

def logged():
    with open("a/.raftfs/writeback") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("logged "))

def save(name):
    with open(f"{sys.argv[2]}/{name}", "wb") as f:
        f.write(b"x" * 100000)

before = logged()
for n in range(200):
    save(n)
    if logged() >= before + 4:
        break
os.fsync(os.open(sys.argv[2], os.O_RDONLY))
save("last")
os.kill(int(sys.argv[1]), signal.SIGSTOP)
PY
node_sees_full_disk() { grep -o 'disk-nearly-full\|disk-has-room-again' n1.log | tail -n 1 | grep -q full; }
node_sees_space() { ! node_sees_full_disk; }
leave_free() { fallocate -l $(($(df -BM --output=avail cluster | tr -dc 0-9) - $1))M cluster/other; }
# Leaves less than a flush needs, and no ballast. The node is stopped meanwhile, so that it sees only the result.
fill_disk() {
    kill -STOP "$(node_pid 1)"
    rm -rf cluster/n1/ballast*
    leave_free 12
    kill -CONT "$(node_pid 1)"
    wait_for 20 node_sees_full_disk
}
is_decided() { [ "$(writeback_stat a log_changes)" = 0 ] || [ "$(writeback_stat a log_age_ms)" -gt 3000 ]; }
# If the batch is sent before the mount stops, it is stored in time.
strand() {
    for _ in $(seq 8); do
        rm -f cluster/other
        wait_for 30 node_sees_space && dir=$(mktemp -d b/XXXXXX) && dir=${dir#b/} || fail "no space"
        "$python" strand.py "$server" "a/$dir" || fail "the program"
        fill_disk || fail "the disk is not full: $(ctl health)"
        kill -CONT "$server"
        wait_for 20 is_decided && [ "$(writeback_stat a log_changes)" -gt 0 ] || continue
        ls "b/$dir" >listed &
        reader=$!
        wait_for 60 health_says "which has no space. Remove other files" || fail "health: $(ctl health)"
        return
    done
    fail "no change stays in the log"
}
has_ended() { ! kill -0 "$1"; }
reader_goes_on() { wait_for 90 has_ended $reader && wait $reader || fail "the reader still waits: $(ctl health)"; }
nothing_is_lost() { sync a && same "$(wc -c <"b/$dir/last")" 100000 "the size of the last file"; }

say "the disk is enlarged"
strand
mount -o remount,size=1200m cluster || fail "remount"
reader_goes_on
nothing_is_lost || fail "sync"

if [ "$(by_tier short long)" = long ]; then
    say "other files are removed"
    # Without ballast that frees space only if the node's unflushed changes fit. A nearly full disk makes it flush them.
    rm cluster/other && wait_for 30 node_sees_space && leave_free 100 && wait_for 20 node_sees_full_disk || fail "flush"
    strand
    rm b/old || fail "rm"
    reader_goes_on
    nothing_is_lost || fail "sync"

    say "the mount is evicted"
    strand
    evict a || fail "session evict"
    reader_goes_on
    expect_fail sync a -- "Input/output error"
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
