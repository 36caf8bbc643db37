#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A program changes a file and reads all of it, again and again. The kernel should fetch it once.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
printf '6.1\n%s\n7.3\n' "$(uname -r | cut -d . -f 1,2)" | sort -VC || skip "raftfs does not hide the mtime from this kernel"

cluster_start 1
port=$(free_port)
cluster_mount "$T/plain" -o "http=127.0.0.1:$port" || fail "mount"

cat >program.py <<'END'
import http.client, os, re, sys

SIZE, CHANGES = 1 << 20, 30

def fetched():
    connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
    connection.request("GET", "/metrics")
    return int(re.search(rb"^raftfs_read_bytes_total\S* (\d+)", connection.getresponse().read(), re.M)[1])

for name, flags, off in ("overwritten", 0, 0), ("extended", 0, SIZE), ("appended", os.O_APPEND, SIZE):
    path = f"plain/{name}"
    writer = os.open(path, os.O_WRONLY | os.O_CREAT | flags)
    os.write(writer, b"o" * SIZE)
    reader, before = os.open(path, os.O_RDONLY), fetched()
    for i in range(CHANGES):
        os.pwrite(writer, b"n", off + i)
        os.fstat(reader)
        os.stat(path)
        assert os.pread(reader, 2 * SIZE, 0).count(b"n") == i + 1
    times = (fetched() - before) / SIZE
    print(f"the {name} file was fetched {times:.1f} times for {CHANGES} changes")
    assert times < CHANGES / 2  # On a busy machine, each lapse of the lease costs one more.
END
python3 program.py "$port" || fail "too many bytes, or wrong ones"

say "the kernel learns of changes that take effect after their caller was interrupted"
cat >interrupted.py <<'END'
import os, signal, sys

node, SIZE = int(sys.argv[1]), 1 << 16
fd = os.open("plain/interrupted", os.O_RDWR | os.O_CREAT | os.O_SYNC)
os.write(fd, b"o" * SIZE)
reader = os.open("plain/interrupted", os.O_RDONLY)
os.read(reader, SIZE)
os.pwrite(fd, b"o", 0)

os.kill(node, signal.SIGSTOP)
writer = os.fork()
if writer == 0:
    signal.setitimer(signal.ITIMER_REAL, 0.5)
    os.pwrite(fd, b"n" * SIZE, SIZE)
    os._exit(0)
os.waitpid(writer, 0)
os.kill(node, signal.SIGCONT)
os.fsync(fd)

size = os.fstat(reader).st_size
sent = os.sendfile(os.memfd_create("copy"), reader, 0, size)
assert sent == size, f"fstat shows {size} bytes, but sendfile finds {sent}"
END
python3 interrupted.py "$(node_pid 1)" || fail "the kernel has an old size"
