#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock fs/fuse fs/core
# A mount is evicted while a program is in SQLite transactions. A rival takes the databases and dies in its own
# transactions. Whatever the first program does then, the rival's journals must still roll those back.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
python3 -c 'import sqlite3' 2>/dev/null || skip "no sqlite3 in python3"

cluster_start 1
await_level cluster
mount_kind rival

cat >program.py <<'END'
import concurrent.futures, contextlib, errno, fcntl, os, sqlite3, subprocess, sys

role, directory = sys.argv[1:3]
# A "late" owner has its lock, but opens its journal only after the loss.
NAMES = [f"{mode}-{when}" for mode in ("delete", "truncate", "persist") for when in ("early", "late")]
os.chdir(directory)

def connect(name):
    db = sqlite3.connect(name, isolation_level=None, timeout=60)
    db.execute("PRAGMA journal_mode=" + name.split("-")[0])
    return db

def create():
    for db in map(connect, NAMES):
        db.executescript("BEGIN; CREATE TABLE t(n, pad);" + "INSERT INTO t VALUES(0, zeroblob(3000));" * 16 + "COMMIT")

def rival():
    databases = [connect(name) for name in NAMES]
    for db in databases:  # The small cache spills some of the rows.
        db.executescript("PRAGMA cache_size=10; BEGIN IMMEDIATE; UPDATE t SET n = 2")
    os._exit(0)

def audit():
    sums = {name: connect(name).execute("SELECT sum(n) FROM t").fetchone()[0] for name in NAMES}
    assert not any(sums.values()), f"half a transaction is applied: {sums}"

def await_loss():
    print("ready", flush=True)
    sys.stdin.readline()

def owner():
    databases = {name: connect(name) for name in NAMES}
    for name, db in databases.items():
        db.executescript("BEGIN IMMEDIATE; SELECT * FROM t")
        if name.endswith("early"):
            db.execute("UPDATE t SET n = 1")
    subprocess.run(["sync", "."] + [name + "-journal" for name in NAMES if name.endswith("early")], check=True)
    await_loss()
    for db in databases.values():
        for statement in "UPDATE t SET n = 1", "ROLLBACK":
            with contextlib.suppress(sqlite3.DatabaseError):
                db.execute(statement)

def in_thread(call, *args):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return pool.submit(call, *args).exception()

def locker():
    lock, data = (os.open(name, os.O_RDWR | os.O_CREAT) for name in ("lock", "data"))
    assert not in_thread(fcntl.flock, lock, fcntl.LOCK_EX)
    os.fsync(data)
    await_loss()
    for call in ((os.unlink, "data"), (os.rename, "data", "other"), (os.truncate, "data", 1), (os.write, data, b"x"),
                 (os.open, "data", os.O_WRONLY | os.O_TRUNC), (os.open, "new", os.O_WRONLY | os.O_CREAT),
                 (os.mkdir, "new"), (os.symlink, "data", "new"), (os.chmod, "data", 0o600), (os.utime, "data")):
        error = in_thread(*call)
        assert error and error.errno == errno.EIO, (call, error)
    assert os.read(data, 1) == b""
    error = in_thread(os.write, os.open("data", os.O_WRONLY | os.O_APPEND), b"x")
    assert error and error.errno == errno.EIO, f"an append gives {error}"
    child = subprocess.run("echo x >other", shell=True, capture_output=True, text=True)
    assert "Input/output error" in child.stderr, child
    with contextlib.suppress(OSError):
        os.close(lock)
    assert any(not in_thread(os.unlink, "data") for _ in range(100)), "the fence outlasts the close"

globals()[role]()
END

# start ROLE: runs it on the mount until it has its locks. finish: lets it go on.
start() {
    rm -f go ready && mkfifo go
    python3 program.py "$1" "$kind/$kind" <go >ready &
    program=$!
    exec 8>go
    wait_for 120 test -s ready || fail "the $1 is not ready"
}
finish() {
    echo >&8
    wait "$program" || fail "the program on $kind"
}
evict() {
    name=":$T/$kind"
    [ "$kind" != guest ] || name="guests on node"
    session=$(ctl session list --json | jq -r --arg name "$name" '.[] | select(.name | contains($name)) | .session')
    ctl session evict --continue "$session" >/dev/null || fail "evict $kind"
}
# A write-back mount may refuse all changes until then, which would hide a missing fence.
resume() { setfattr -n raftfs.writeback -v resume "$kind" && touch "$kind/$kind/probe" && sync "$kind/$kind/probe"; }

for kind in plain writeback guest; do
    say "$kind: the rival's transactions are rolled back"
    mount_kind "$kind"
    mkdir "$kind/$kind" && python3 program.py create "$kind/$kind" || fail "create"
    start owner
    evict
    python3 program.py rival "rival/$kind" || fail "the rival"
    [ "$kind" != writeback ] || wait_for 60 resume || fail "resume"
    finish
    python3 program.py audit "rival/$kind" || fail "the databases of $kind"

    say "$kind: the fence covers all threads, survives a restart, and ends with the close"
    start locker
    evict
    wait_for 60 resume || fail "resume"
    upgrade "$T/$kind"
    finish

    [ "$kind" != writeback ] || continue
    say "$kind: it stops the call by which the mount learns of the loss"
    start locker
    evict
    finish
done
