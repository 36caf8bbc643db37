#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# A line that one machine has appended comes before one that another appends later, and two writes of one record do not mix.
# That holds between mounts, write-back mounts, and guests of one node and of two. A lone logger still sends few requests.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=3
cluster_start 3
await_shards
cluster_mount "$T/a" && cluster_mount "$T/b" && writeback_mount wa && writeback_mount wb || fail "mount"
guest_of() { # NODE NAME
    ctl cert add "$2" --subtree / >/dev/null && sed -i "/^peer /{/^peer n\\?$1 /!d}" "cluster/$2.conf" &&
        guest_mount "$2" -o log="$T/$2.log" && grep -q "served by=n$1" "$2.log" || fail "mount a guest of n$1"
}
guest_of 1 g1
guest_of 1 h1
guest_of 2 g2
mkdir a/d || fail "mkdir"

cat >try.py <<'PY'
import itertools, os, sys, threading, time

ROUNDS = int(sys.argv[1])
PAIRS = ("a", "b"), ("wa", "b"), ("a", "wb"), ("wa", "wb"), ("g1", "h1"), ("g1", "g2"), ("g1", "a"), ("a", "g2")
LEASE_S = 0.5  # the least that a change waits for a mount
MIB = 1 << 20
RECORD = MIB - 4096  # Linux splits a guest's write that touches more than 256 pages of memory
names = (f"d/{n}" for n in itertools.count())

def log(path):
    return os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)

def is_in_order(first, second, size, lines, is_open):
    """None: the machine was too busy to tell."""
    os.mkdir(f"{first}/{(name := next(names))}")
    name += "/log"
    with open(f"{first}/{name}", "wb") as f:
        f.write(bytes(size))
    theirs = log(f"{second}/{name}") if is_open else None
    mine = log(f"{first}/{name}")
    for _ in range(lines):
        os.write(mine, b"first\n")
    began = time.monotonic()
    theirs = theirs or log(f"{second}/{name}")
    os.write(theirs, b"second\n")
    took = time.monotonic() - began
    os.close(theirs)
    os.close(mine)
    with open(f"{first}/{name}", "rb") as f:
        return f.read()[size:] == b"first\n" * lines + b"second\n" or (None if took > LEASE_S else False)

def check_order(first, second):
    for _, size, lines, is_open in itertools.product(range(ROUNDS), (0, 200000), (3, 40), (False, True)):
        if not next((ok for _ in range(5) if (ok := is_in_order(first, second, size, lines, is_open)) is not None), False):
            sys.exit(f"the line of {second} has overtaken {lines} lines of {first}, after {size} bytes")

def check_records(mounts):
    start = threading.Barrier(2)
    def put(path, text):
        with open(path, "r+b", 0) as f:
            start.wait()
            assert os.pwrite(f.fileno(), text, MIB) == RECORD
            os.fsync(f.fileno())
    name = next(names)
    with open(f"{mounts[0]}/{name}", "wb") as f:
        f.truncate(3 * MIB)
    for n in range(4 * ROUNDS):
        texts = [bytes([1 + (2 * n + i) % 250]) * RECORD for i in (0, 1)]
        writers = [threading.Thread(target=put, args=(f"{m}/{name}", t)) for m, t in zip(mounts, texts)]
        [t.start() for t in writers]
        [t.join() for t in writers]
        with open(f"{mounts[0]}/{name}", "rb") as f:
            if (got := os.pread(f.fileno(), RECORD, MIB)) not in texts:
                sys.exit(f"the records of {mounts} have mixed: {[(b, len(list(run))) for b, run in itertools.groupby(got)]}")

def writes(mount):
    return int(os.getxattr(mount, "raftfs.requests").split(b"writes=")[1].split()[0])

def is_cheap(mount, size):
    fd = log(f"{mount}/{(name := next(names))}")
    os.write(fd, bytes(size))
    before = writes(mount)
    for n in range(1000):
        os.write(fd, b"line\n")
        if n % 100 == 0:
            os.stat(f"b/{name}")
    os.close(fd)
    return writes(mount) - before < 100

for mount, size in itertools.product(("a", "wa"), (1, 200000)):
    if not any(is_cheap(mount, size) for _ in range(10)):
        sys.exit(f"{mount} stores the lines of a lone logger one by one")
for pair in PAIRS:
    check_order(*pair)
    check_records(pair)
PY
"$python" try.py "$(by_tier 1 10)" || fail "see above"
has_logged wa
