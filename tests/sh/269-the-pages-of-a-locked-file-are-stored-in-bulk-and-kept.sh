#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock fs/fuse fs/guest
# What the unlock of a mapped file costs. A "blind" mount cannot see the program, and so cannot use its descriptor.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
unshare --pid --fork true 2>/dev/null || skip "no PID namespaces"

cluster_start 1
await_level cluster
mount_kind second

cat >program.py <<'END'
import ctypes, fcntl, json, os, subprocess, sys
from mapped_locks import PAGE, Mapped, byte_lock, create, in_child

kind = sys.argv[1]
PAGES = 1024
# Linux and the mount may also write back or drop pages for other reasons, so one good try counts.
TRIES = range(1, 11)

def pair(name, pages, lock=fcntl.lockf):
    create(f"{kind}/{kind}-{name}", pages)
    return [Mapped(f"{mount}/{kind}-{name}", lock) for mount in (kind, "second")]

def log_entries():
    status = subprocess.check_output("raftfsctl -c cluster/admin.conf status --json".split())
    return sum(group["commit"] for group in json.loads(status)["groups"])

def is_cached(file):
    pages = ctypes.create_string_buffer(len(file.bytes) // PAGE)
    start = ctypes.byref(ctypes.c_char.from_buffer(file.bytes))
    assert ctypes.CDLL(None).mincore(start, ctypes.c_size_t(len(file.bytes)), pages) == 0
    return all(page & 1 for page in pages.raw)

def many_pages_take_few_log_entries():
    here, there = pair("bulk", PAGES)
    def entries_for(value, syncs):
        before = log_entries()
        with here.locked() as data:
            data[::PAGE] = bytes([value]) * PAGES
            if syncs:
                data.flush()
        with there.locked(fcntl.LOCK_SH) as data:
            assert data[::PAGE] == bytes([value]) * PAGES
        return log_entries() - before
    def are_few(value):
        entries = entries_for(value, False)
        print(entries, "entries; with msync:", entries_for(100 + value, True), flush=True)
        return entries < PAGES // 8
    assert any(map(are_few, TRIES))

def pages_stay_cached_while_no_other_mount_writes():
    here, there = pair("kept", 16)
    def stay(value):
        with here.locked() as data:
            data[::PAGE] = bytes([value]) * 16
        assert there.count() == value
        with here.locked():
            return is_cached(here)
    stay(255)  # the first write-back is the only one of a file that has not changed since its open
    assert any(map(stay, TRIES))

def is_left_dirty(name, lock, prepare=lambda file: None):
    here, there = pair(name, 1, lock)
    fcntl.lockf(there.fd, fcntl.LOCK_SH, 1, 1 << 40)  # prevents a delegation
    prepare(here)
    def stays(value):
        with here.locked() as data:
            data[0] = value
        return os.pread(there.fd, 1, 0)[0] != value
    return any(map(stays, TRIES))

def the_locks_of_sqlite_store_no_page():
    assert is_left_dirty("index", byte_lock(120), lambda file: fcntl.lockf(file.fd, fcntl.LOCK_SH, 1, 128))
    assert is_left_dirty("database", byte_lock(0x40000001))

def nor_does_a_read_lock():
    assert is_left_dirty("read", lambda fd, how: fcntl.lockf(fd, fcntl.LOCK_SH if how == fcntl.LOCK_EX else how))

def nor_does_an_unlock_under_a_delegation():
    def entries_for_200(attempt):
        here, _ = pair(f"delegated{attempt}", 1)
        before = log_entries()
        for _ in range(200):
            here.add_one()
        return log_entries() - before
    assert any(entries_for_200(attempt) < 100 for attempt in TRIES)

tests = [many_pages_take_few_log_entries]
if "blind" not in kind:
    tests += [pages_stay_cached_while_no_other_mount_writes, the_locks_of_sqlite_store_no_page, nor_does_a_read_lock]
if "guest" not in kind:
    tests += [nor_does_an_unlock_under_a_delegation]
for test in tests:
    print(f"-- {kind}:", test.__name__.replace("_", " "), flush=True)
    in_child(test)
END

mount_blind() { # DIR CERTIFICATE
    mkdir "$1" && mounts="$mounts $T/$1"
    unshare --pid --fork --kill-child raftfs -f -o conf="$T/cluster/$2.conf" "$T/$1" 2>"$1.log" &
    kill_at_end $!
    wait_for 60 is_mounted "$T/$1" || fail "mount $1"
}

mount_untracing() { # DIR CERTIFICATE: pidfd_getfd(2) fails, as under Yama
    mkdir "$1" && mounts="$mounts $T/$1"
    python3 - raftfs -o conf="$T/cluster/$2.conf,log=$T/$1.log" "$T/$1" <<'END' || fail "mount $1"
import ctypes, errno, os, struct, sys
LOAD_NUMBER, IF_EQUAL, RETURN, PIDFD_GETFD, FAIL, ALLOW = 0x20, 0x15, 0x06, 438, 0x50000, 0x7FFF0000
steps = (LOAD_NUMBER, 0, 0, 0), (IF_EQUAL, 0, 1, PIDFD_GETFD), (RETURN, 0, 0, FAIL | errno.EPERM), (RETURN, 0, 0, ALLOW)
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
PR_SET_SECCOMP, FILTER = 22, 2
assert ctypes.CDLL(None).prctl(PR_SET_SECCOMP, FILTER, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0
os.execvp(sys.argv[1], sys.argv[1:])
END
}

for kind in ${RAFTFS_KINDS:-plain writeback guest blind blind-guest untracing}; do
    case $kind in
    untracing) mount_untracing "$kind" client ;;
    blind) mount_blind "$kind" client ;;
    blind-guest) mount_blind "$kind" guest-of-all ;;
    *) mount_kind "$kind" ;;
    esac
    PYTHONPATH=$top/tests/lib python3 program.py "$kind" || fail "the program on $kind"
done
