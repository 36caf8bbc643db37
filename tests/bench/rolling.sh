#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# rolling.sh - the longest wait of any operation while all nodes are restarted, one after the other, under
# a writer at full speed. Prints, asserts nothing. The goal is 2 s.
#
#   sh tests/bench/rolling.sh [MIB [ROUNDS [DOWN]]]    default: a file of 1024 MiB, 3 rounds, each node down for 2 s
#
# One process overwrites the file again and again in writes of 1 MiB; another makes, reads and removes
# small files. The same load without restarts gives the floor, and shows whether health raises an alarm.
groups=
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
mib=${1:-1024} rounds=${2:-3} down=${3:-2}
cluster_start 3
cluster_mount mnt || fail "mount"
await_shards
ctl health --wait >/dev/null || fail "the cluster does not settle"

cat >load.py <<'PY'
import os, sys, time
kind, mib = sys.argv[1], int(sys.argv[2])
longest, count, began = 0, 0, time.monotonic()
def timed(call, *args):
    global longest
    t = time.monotonic()
    result = call(*args)
    longest = max(longest, time.monotonic() - t)
    return result
data = os.urandom(1 << 20)
big = os.open("mnt/big", os.O_WRONLY | os.O_CREAT)
while not os.path.exists("stop"):
    if kind == "writer":
        timed(os.pwrite, big, data, (count % mib) << 20)
    else:
        timed(os.mkdir, "mnt/d")
        fd = timed(os.open, "mnt/d/f", os.O_RDWR | os.O_CREAT)
        timed(os.write, fd, b"x")
        timed(os.fsync, fd)
        timed(os.pread, fd, 1, 0)
        timed(os.close, fd)
        timed(os.unlink, "mnt/d/f")
        timed(os.rmdir, "mnt/d")
    count += 1
timed(os.fsync, big)
print("%.2f %.0f" % (longest, count / (time.monotonic() - began)))
PY
under_load() { # NAME COMMAND
    rm -f stop
    python3 load.py writer "$mib" >writer &
    writer=$!
    python3 load.py small "$mib" >small &
    small=$!
    $2
    touch stop
    wait $writer && wait $small || fail "an operation failed"
    cat writer small | xargs | awk -v name="$1" '{
        printf "%s: longest wait %.2f s (writer %.2f s at %d MiB/s, small files %.2f s)\n",
            name, ($1 > $3 ? $1 : $3), $1, $2, $3 }'
}
look() {
    alarms=0
    for _ in $(seq 20); do
        ctl health >said || { alarms=$((alarms + 1)) && sed 1d said; }
        timeout 0.4 tail -f /dev/null
    done
    echo "health raised $alarms alarms in 20 looks"
}
restart_all() {
    for _ in $(seq "$rounds"); do
        for i in 1 2 3; do
            ctl node drain "n$i" >/dev/null || fail "drain n$i"
            node_end "$i"
            timeout "$down" tail -f /dev/null
            node_start "$i"
            began=$(now)
            ctl node resume "n$i" >/dev/null && ctl health --wait >/dev/null 2>&1 || fail "n$i is not back"
            echo "n$i counts again after $(since "$began") s"
        done
    done
}
under_load "without restarts" look
under_load "rolling restart" restart_all
