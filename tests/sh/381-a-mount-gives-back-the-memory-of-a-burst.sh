#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Each request that waits has a worker, and each worker has buffers for the largest request.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to wait with many threads"
embedded_mount mnt || fail "mount"
pid=$(server_pid mnt) || fail "no raftfs"
megabytes() { awk '$1 == "RssAnon:" { print int($2 / 1024) }' "/proc/$pid/status"; }
head -c 1048576 /dev/urandom >mnt/file
before=$(megabytes)

say "300 threads read, and then wait for a lock"
exec 3<mnt/file
flock 3 || fail "flock"
python3 - 3<&- <<'END' &
import fcntl, mmap, os, threading
def work(i):
    f = os.open("mnt/file", os.O_RDONLY | os.O_DIRECT)
    os.preadv(f, [mmap.mmap(-1, 1 << 20)], 0)
    fcntl.flock(f, fcntl.LOCK_SH)
    os.close(os.open("mnt/%d" % i, os.O_CREAT))
    os.close(f)
for i in range(300):
    threading.Thread(target=work, args=(i,)).start()
END
burst=$!
all_wait() { [ "$(ls "/proc/$pid/task" | wc -l)" -ge 300 ]; }
wait_for 60 all_wait || fail "the threads do not wait"
exec 3<&-
wait $burst || fail "the burst"
echo "before: $before MB, afterwards: $(megabytes) MB"
# Eight idle workers keep their buffers. malloc_trim also leaves the end of the second arena, up to M_TRIM_THRESHOLD.
is_small() { [ "$(megabytes)" -lt $((before + 8 + 24 + 20)) ]; }
wait_for 20 is_small || fail "the mount keeps $(megabytes) MB; it had $before MB"
