#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse/relay
# Each change follows a use of the same directory or file by the guest, so that it meets a lease if the node grants one.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
await_level cluster
cluster_mount "$T/kv" || fail "mount"
cluster_mount "$T/lazy" -o writeback || fail "mount with write-back"
mkdir kv/d
for name in guest neighbour; do
    ctl cert add $name --subtree /d >/dev/null && guest_mount $name || fail "mount the guest $name"
done

cat >check.py <<'PY'
import os, sys, time

def walk(top):
    for _ in range(3):
        os.stat(f"guest/{top}/a/b")

def chmod(writer, top):
    walk(top)
    os.chmod(f"{writer}/{top}/a/b", 0o700)
    assert os.stat(f"guest/{top}/a/b").st_mode & 0o777 == 0o700

def rename(writer, top):
    walk(top)
    os.rename(f"{writer}/{top}/a/b", f"{writer}/{top}/a/c")
    assert not os.path.exists(f"guest/{top}/a/b")

def overwrite(writer, top):
    with open(f"{writer}/{top}/file", "r+b", 0) as out, open(f"guest/{top}/file", "rb", 0) as reader:
        for _ in range(32):
            reader.read(8192)
        os.pwrite(out.fileno(), b"new", reader.tell())
        os.fsync(out.fileno())
        assert reader.read(3) == b"new"

def cached_read(top):
    """Whether the node grants leases: then the mount receives more than its reader asks for."""
    def received():
        with open(f"/proc/{sys.argv[1]}/io") as io:
            return int(io.readline().split()[1])
    with open(f"guest/{top}", "rb", 0) as reader:
        for _ in range(8):
            reader.read(8192)
        before = received()
        reader.read(8192)
        return received() - before > 100000

def await_leases():
    deadline = time.monotonic() + 180
    while sys.argv[2] == "direct" and not cached_read("probe"):
        assert time.monotonic() < deadline, "the guest never reads ahead"

with open("kv/d/probe", "wb") as f:
    f.write(bytes(1 << 20))
cases = [(writer, change, f"{i}-{change.__name__}")
         for i, writer in enumerate(("kv/d", "lazy/d", "neighbour", "guest")) for change in (chmod, rename, overwrite)]
for _, _, top in cases:
    os.makedirs(f"kv/d/{top}/a/b")
    with open(f"kv/d/{top}/file", "wb") as f:
        f.write(bytes(1 << 20))
for writer, change, top in cases:
    print("--", change.__name__, "through", writer, flush=True)
    await_leases()
    change(writer, top)
PY
server=$(server_of "$(mount_pid guest)")
io=cached
[ ! -r /proc/self/io ] || [ "$(printf '%s\n' 6.6 "$(uname -r)" | sort -V | head -n 1)" != 6.6 ] || io=direct
python3 check.py "$server" $io || fail "a change was not seen at once"

say "a program that is overwritten between two starts runs as it is now"
for program in true false true; do
    cat "/bin/$program" >kv/d/program && chmod +x kv/d/program || fail "install $program"
    for _ in 1 2; do
        guest/program
        status=$?
        same $status "$("/bin/$program" && echo 0 || echo 1)" "the exit status of $program"
    done
done
