#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/fuse
# Open and unlinked files, mappings, listings, locks and waits for them, working directories, mounts, snapshot directories,
# a half-written spec and a wait for a job all go on after an upgrade and after crashes, on each kind of mount.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
cluster_start 1
jobs_may_use "$T"
await_level cluster
mount_kind second
cat >hold.py <<'PY'
import errno, fcntl, mmap, os, subprocess, sys, time
from pathlib import Path

T, kind, other = sys.argv[1:]
mount = f"{T}/{kind}"
os.chdir(f"{mount}/{kind}")
cwd = os.getcwd()

def create(name, data=b"old"):
    fd = os.open(name, os.O_RDWR | os.O_CREAT)
    os.write(fd, data)
    os.fsync(fd)
    return fd

def read(fd):
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    return os.pread(fd, 9999, 0)

def locker(call, path, flags):
    code = f"import fcntl; fcntl.{call}(open('{path}', 'r+'), {fcntl.LOCK_EX | flags})"
    return subprocess.Popen([sys.executable, "-Sc", code], stderr=subprocess.DEVNULL if flags else None)

def await_call(process, name):
    """Until it sleeps with this file open."""
    proc = Path(f"/proc/{process.pid}")
    while not (os.path.lexists(proc / "fd/3") and name in os.popen(f"readlink {proc}/fd/3").read() and
               "State:\tS" in (proc / "status").read_text()):
        assert process.poll() is None
        time.sleep(0.01)  # this is no wait, but the interval of a poll

unlinked, removed, changed, buffered = map(create, ("unlinked", "removed", "changed", "buffered"))
os.unlink("unlinked")
os.unlink(f"{other}/removed")
mapping = mmap.mmap(create("mapped", bytes(8192)), 0)
mapping[:3] = b"one"
assert os.pread(changed, 9, 0) == b"old"
listing = os.scandir("listed")
names = [next(listing).name]
locks = {call: create(call) for call in ("flock", "lockf")}
waiters = []
for call, fd in locks.items():
    getattr(fcntl, call)(fd, fcntl.LOCK_EX)
    waiters.append(locker(call, call, 0))
    await_call(waiters[-1], call)
killed = locker("flock", "flock", 0)
await_call(killed, "flock")
if kind != "guest":
    os.mkdir(f"{mount}/.snap/{kind}")
    snapshot = os.open(f".snap/{kind}", os.O_RDONLY)
    in_snapshot = os.open("changed", os.O_RDONLY, dir_fd=snapshot)
    version = os.open(f"{mount}/.raftfs/version", os.O_RDONLY)
    job = f"input: /{kind}/listed/1\nmap: until [ -e {T}/{kind}.go ]; do sleep 0.1; done; cat\n"  # this is no wait
    Path(f"{mount}/jobs/{kind}.job").write_text(job)
    waiters.append(subprocess.Popen(["grep", "-q", "^done", f"{mount}/jobs/{kind}/wait"]))
    await_call(waiters[-1], "wait")
    spec = create(f"{mount}/jobs/{kind}-late.job", job.encode())

os.write(buffered, b" upgrade")
Path(f"{T}/ready").write_text("")
Path(f"{T}/restarted").read_text()
os.fsync(buffered)
os.write(buffered, b" crash")
Path(f"{T}/ready").write_text("")
Path(f"{T}/restarted").read_text()
try:
    os.fsync(buffered)
    assert Path(other, "buffered").read_text() == "old upgrade crash", "a loss was not reported"
except OSError as e:
    os.close(buffered)
    assert e.errno == errno.EIO and Path(other, "buffered").read_text().startswith("old upgrade")
if kind == "writeback":
    os.setxattr(mount, "raftfs.writeback", b"resume")

assert os.getcwd() == cwd
assert sorted(names + [entry.name for entry in listing]) == sorted(os.listdir("listed"))
for fd in unlinked, removed:
    os.write(fd, b" new")
    os.fsync(fd)
    assert read(fd) == b"old new" and os.fstat(fd).st_nlink == 0
mapping[4096:4099] = b"two"
mapping.flush()
assert Path(other, "mapped").read_bytes().replace(b"\0", b"") == b"onetwo"
os.close(create(f"{other}/changed", b"new"))
assert Path("changed").read_text() == "new"
if kind != "guest":
    assert read(in_snapshot) == b"old" and "mapped" in os.listdir(snapshot)
    assert os.read(version, 99) == Path(f"{mount}/.raftfs/version").read_bytes()
    os.close(spec)
assert [w.poll() for w in waiters + [killed]] == [None] * (len(waiters) + 1), "a wait has ended"
killed.terminate()
killed.wait()
for call, fd in locks.items():
    assert locker(call, f"{other}/{call}", fcntl.LOCK_NB).wait() != 0, f"the {call} is lost"
    os.close(fd)
Path(f"{T}/{kind}.go").touch()
assert [w.wait() for w in waiters] == [0] * len(waiters)
assert kind == "guest" or Path(f"{mount}/jobs/{kind}-late/wait").read_text().startswith("done")
PY
mkfifo restarted
await_program() { wait_for 60 rm ready || fail "the program is not ready"; }

for kind in ${RAFTFS_KINDS:-plain writeback guest private}; do
    say "$kind"
    mount_kind "$kind"
    other=$T/second
    [ "$kind" != private ] || other=$T/private
    work=$kind/$kind
    mkdir -p "$work/listed" "$kind.bound" && echo a | tee "$work/listed/1" >"$work/listed/2" || fail "files"
    if [ "$(id -u)" = 0 ]; then
        mount --bind "$work" "$kind.bound" && mounts="$T/$kind.bound $mounts" || fail "bind"
        tmpfs_mount "$work/below" 1m && touch "$work/below/f"
    fi
    timeout 200 python3 hold.py "$T" "$kind" "$other/$kind" &
    program=$!
    await_program
    upgrade "$T/$kind"
    : >restarted
    await_program
    # A wait must not count as the cause of these.
    for signal in KILL ABRT KILL; do crash "$T/$kind" $signal; done
    : >restarted
    wait $program || fail "the program on $kind"
    if [ "$(id -u)" = 0 ]; then
        same "$(cat "$kind.bound/changed") $(ls "$work/below")" "new f" "a bind mount, and a mount below"
        umount -i "$kind.bound" "$work/below" || fail "umount"
    fi
    unmount "$T/$kind" || fail "unmount"
done
