#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs
# A guest's write(2) bypasses the page cache, and a mapped page is stored whole. Neither may undo the other.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"

cluster_start 1
cluster_mount "$T/kv" && mkdir kv/home || fail "mount"
ctl cert add guest --subtree /home >/dev/null && guest_mount guest || fail "mount a guest"

# In each round one process writes a stretch of the file, while another stores into the page in which that stretch ends.
race() { # NAME STRETCH ROUNDS
    python3 - "$@" <<'END'
import mmap, multiprocessing, os, signal, sys

name, stretch, rounds = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
step = stretch + mmap.PAGESIZE - stretch % mmap.PAGESIZE
fd = os.open(f"guest/{name}", os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, rounds * step)
mapping = mmap.mmap(fd, 0)
mapping.madvise(mmap.MADV_RANDOM)
start, written = multiprocessing.Barrier(2, timeout=60), multiprocessing.RawValue("i", 0)

mapper = os.fork()
for i in range(rounds):
    start.wait()
    if mapper:
        try:
            os.pwrite(fd, b"w" * stretch, i * step)
        except OSError:
            os.kill(mapper, signal.SIGKILL)
            raise
        written.value = i + 1
    else:
        mapping[(i + 1) * step - 1] = ord("m")
        while i % 2 and written.value == i:  # a busy mapper gets the page back as soon as it is dropped
            mapping[(i + 1) * step - 1] = ord("m")
            os.sched_yield()
if not mapper:
    os._exit(0)
assert os.wait()[1] == 0
mapping.flush()
os.fsync(fd)

expected = (b"w" * stretch).ljust(step - 1, b"\0") + b"m"
with open(f"kv/home/{name}", "rb") as stored:
    wrong = sum(stored.read(step) != expected for _ in range(rounds))
sys.exit(f"{wrong} of {rounds} rounds are wrong" if wrong else 0)
END
}

race small 8 600 || fail "a write and a store into its page are both kept"
race large 1100000 20 || fail "so are a write of several requests and a store into its last page"

# Newer kernels drop the pages once more after the call, and the mount's polls do so in time. Only a look during the call
# shows the drop that older kernels depend on.
python3 - <<'END' || fail "a mapping has each part of a write before the next part is stored"
import mmap, os, sys

MIB = 1 << 20
fd = os.open("guest/parts", os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 5 * MIB)
mapping = mmap.mmap(fd, 0)
mapping.madvise(mmap.MADV_RANDOM)

for byte in b"abcde":
    if not os.fork():
        os.pwrite(fd, bytes([byte]) * len(mapping), 0)
        os._exit(0)
    is_behind = False
    while not (writer := os.waitpid(-1, os.WNOHANG))[0]:
        has_later_part = os.pread(fd, 1, 3 * MIB)[0] == byte
        is_behind |= mapping[3 * MIB // 2] != byte and has_later_part
    assert writer[1] == 0
    if is_behind:
        sys.exit("the mapping is behind")
END

race restarted 8 600 &
racer=$!
for _ in $(seq 20); do upgrade "$T/guest"; done
wait $racer || fail "a planned restart fails no such write"
