#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A process is killed, and the mount lets it go while the worker of its request is stalled. The mount does not crash.
. "$(dirname "$0")/lib.sh"
need_fuse
! ldd "$bin/raftfsd" | grep -q 'lib[at]san' || skip "a sanitizer wants to be loaded first"
# Freed memory is overwritten, so that its use shows.
export LD_PRELOAD="$bin/tests/lib/libstalled_worker.so" RAFTFS_STALL="$T/stall" \
    GLIBC_TUNABLES=glibc.malloc.perturb=165:glibc.malloc.tcache_count=0
embedded_mount "$T/mnt" || fail "mount"
unset LD_PRELOAD GLIBC_TUNABLES
cat >killed.py <<'END'
import fcntl, os, signal
from callers import Program, await_all, new_file

SETATTR, FLUSH = 4, 25


def write_under_lock():
    fd = new_file("../f")
    fcntl.lockf(fd, fcntl.LOCK_EX)
    os.write(fd, b"output")
    yield
    os.close(fd)


def read_under_lock():
    yield
    fd = new_file("../f")
    fcntl.lockf(fd, fcntl.LOCK_EX)
    assert os.read(fd, 100) == b"output"


def truncate():
    fd = new_file()
    yield
    os.ftruncate(fd, 1)


def kill_during(opcode, program):
    with open(f"stall.{opcode}", "w") as stall:
        fcntl.flock(stall, fcntl.LOCK_EX)
        program.go()
        await_all("stalled a worker", lambda _: not os.path.exists(stall.name), [program])
        program.kill(signal.SIGKILL)
        await_all("ended", Program.has_ended, [program])
        os.mkdir(f"{program.dir}/later")  # the kernel has sent RELEASE before this


kill_during(SETATTR, Program("mnt", "truncater", truncate()))
kill_during(FLUSH, Program("mnt", "writer", write_under_lock()))
reader = Program("mnt", "reader", read_under_lock())
reader.go()
await_all("got the lock", Program.has_ended, [reader])
assert reader.status == 0
END
PYTHONPATH=$top/tests/lib python3 "$T/killed.py" || fail "a killed process has not ended in order"
unmount "$T/mnt" || fail "unmount"
