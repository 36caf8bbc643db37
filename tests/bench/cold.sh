#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# cold.sh - 16 readers beside one, on disks that take 10 ms for each read and cache nothing
# (lib/slow_disk.c). Prints, asserts nothing.
#
#   sh tests/bench/cold.sh [SECONDS]      of each run, default 5; three TLS nodes
#
#   get      kvbench, values of 64 KiB
#   read     programs that read 64 KiB at random places of a file each, through one mount, O_DIRECT
#   patch    programs that write 4 KiB into such places: each replica reads the block first
#
# Operations a second of 1 and of 16, and their ratio; the disk allows 100 and 1600. Then the elections,
# and the reads that made a node's loop wait.
. "$(dirname "$0")/../lib/bench.sh"
. "$top/tests/lib/slow_disk.sh"
seconds=${1:-5}
blocks=$((seconds * 100 + 20)) # of a file: none is used twice in a run

term() { ctl status --json | jq -er '.groups[0].term'; }
push_out() { head -c 80M /dev/urandom >writer/filler || fail "write"; } # of the memtables
get() { kvbench "$T/cluster/client.conf" get "$1" "$seconds" 65536 | cut -f2; }
through_mount() { # read|patch PROGRAMS
    python3 - "$1" "$2" "$seconds" "$blocks" <<'END'
import mmap, os, random, sys, threading, time
what, n, seconds, blocks = sys.argv[1], *map(int, sys.argv[2:])
def work(i):
    fd = os.open(f"user/{i}", os.O_DIRECT | (os.O_RDONLY if what == "read" else os.O_WRONLY | os.O_DSYNC))
    memory = mmap.mmap(-1, 65536 if what == "read" else 4096)
    for block in random.sample(range(blocks), blocks):
        if time.monotonic() > begin + seconds:
            break
        (os.preadv if what == "read" else os.pwritev)(fd, [memory], block * 65536)
        done.append(1)
    os.close(fd)
done, begin = [], time.monotonic()
threads = [threading.Thread(target=work, args=(i,)) for i in (range(1, 17) if n > 1 else [0])]
[t.start() for t in threads], [t.join() for t in threads]
print(round(len(done) / (time.monotonic() - begin)))
END
}
compare() { # NAME COMMAND...
    name=$1
    shift
    one=$("$@" 1) && many=$("$@" 16) || fail "$name"
    echo "$name $one $many" | awk '{ printf "%s\t%d/s\t%d/s\t%.1f times\n", $1, $2, $3, $3 / $2 }'
}

command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount writer || fail "mount"
fill=1 # seconds, until kvbench has been through its 1000 keys
while [ "$(kvbench "$T/cluster/client.conf" put 1 "$fill" 65536 | cut -f2)" -lt $((1100 / fill)) ]; do
    fill=$((fill * 2))
done
for i in $(seq 0 16); do head -c $((blocks * 65536)) /dev/urandom >"writer/$i" || fail "write"; done
push_out
unmount writer || fail "umount"
cluster_mount user || fail "mount"
cat user/[0-9]* >/dev/null && get 16 >/dev/null || fail "read" # opens the leader's files
unmount user || fail "umount"
cluster_mount user || fail "mount"
before=$(term) || fail "no term"
: >disk/slow
compare get get
compare read through_mount read
compare patch through_mount patch
printf 'elections\t%d\nreads on a loop\t%d of %d\n' $(($(term) - before)) \
    "$(grep -c loop disk/reads)" "$(wc -l <disk/reads)"
