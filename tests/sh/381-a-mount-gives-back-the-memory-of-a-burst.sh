#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Each request that waits has a worker, and each worker has buffers for the largest request.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to wait with many threads"
embedded_mount mnt || fail "mount"
pid=$(pgrep -f "^raftfs .*$T/store") || fail "no raftfs"
megabytes() { awk '$1 == "RssAnon:" { print int($2 / 1024) }' "/proc/$pid/status"; }
head -c 1048576 /dev/urandom >mnt/file
before=$(megabytes)

say "300 threads wait for a lock, and then read at the same time"
python3 - "$pid" <<'END' || fail "the burst"
import fcntl, mmap, os, sys, threading, time
def work(i):
    f = os.open("mnt/file", os.O_RDONLY | os.O_DIRECT)
    os.preadv(f, [mmap.mmap(-1, 1 << 20)], 0)
    fcntl.flock(f, fcntl.LOCK_SH)
    os.close(os.open("mnt/%d" % i, os.O_CREAT))
    os.close(f)
holder = os.open("mnt/file", os.O_RDONLY)
fcntl.flock(holder, fcntl.LOCK_EX)
threads = [threading.Thread(target=work, args=(i,), daemon=True) for i in range(300)]
for t in threads:
    t.start()
end = time.time() + 60
while len(os.listdir("/proc/%s/task" % sys.argv[1])) < 300:
    assert time.time() < end
    time.sleep(0.05)
os.close(holder)
for t in threads:
    t.join()
END
echo "before: $before MB, afterwards: $(megabytes) MB"
is_small() { [ "$(megabytes)" -lt $((before + 30)) ]; }
wait_for 20 is_small || fail "the mount keeps $(megabytes) MB; it had $before MB"
