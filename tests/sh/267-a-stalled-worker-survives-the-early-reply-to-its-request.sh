#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A process is killed, and the mount lets it go before a worker has begun to close its file. The worker then does that.
. "$(dirname "$0")/lib.sh"
need_fuse
# Freed memory is overwritten, so that its use shows.
export LD_PRELOAD="$bin/tests/lib/libstalled_worker.so" RAFTFS_STALL="$T/stall" \
    GLIBC_TUNABLES=glibc.malloc.perturb=165:glibc.malloc.tcache_count=0
embedded_mount "$T/mnt" || fail "mount"
unset LD_PRELOAD GLIBC_TUNABLES
cat >killed.py <<'END'
import fcntl, os, signal
from callers import Program, await_all, new_file


def write_under_lock():
    fd = new_file("../f")
    fcntl.lockf(fd, fcntl.LOCK_EX)
    os.write(fd, b"output")
    yield


def read_under_lock():
    yield
    fd = new_file("../f")
    fcntl.lockf(fd, fcntl.LOCK_EX)
    assert os.read(fd, 100) == b"output"


def a_worker_is_stalled(stall):
    with open("/proc/locks") as locks:
        return any("->" in line and f":{os.fstat(stall.fileno()).st_ino} " in line for line in locks)


writer, reader = Program("mnt", "writer", write_under_lock()), Program("mnt", "reader", read_under_lock())
with open("stall", "w") as stall:
    fcntl.flock(stall, fcntl.LOCK_EX)
    writer.kill(signal.SIGKILL)
    await_all("ended beside a stalled worker", lambda p: p.has_ended() and a_worker_is_stalled(stall), [writer])
reader.go()
await_all("got the lock", Program.has_ended, [reader])
assert reader.status == 0
END
PYTHONPATH=$top/tests/lib python3 "$T/killed.py" || fail "the killed process has left no data, or its lock"
unmount "$T/mnt" || fail "unmount"
