#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# A write-back mount is killed while SQLite commits, in each journal mode: right after a commit, or at a random moment.
# The database is intact and has each commit that returned. In the default mode SQLite commits by an unlink that it does
# not sync.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
"$python" -c 'import sqlite3' || skip "python3 has no sqlite3"
groups=2
cluster_start 1
cat >bank.py <<'PY'
"""commit FILE MODE PID DELAY prints the last commit that returned. check FILE COMMIT looks for it."""
import os, random, signal, sqlite3, sys, threading

def commit(db, mode, pid, delay):
    r = random.Random(f"{os.environ['RAFTFS_SEED']} {sys.argv[2]}")
    db.executescript(f"""pragma journal_mode = {mode}; pragma synchronous = full; pragma wal_autocheckpoint = 40;
        create table account(id integer primary key, balance, padding); create table transfer(n integer primary key)""")
    db.executemany("insert into account values(?, 0, '')", [(i,) for i in range(8)])
    def kill():
        os.kill(int(pid), signal.SIGKILL)
    last = r.randrange(20, 50)
    for n in range(1, sys.maxsize):
        db.executescript(f"""begin; insert into transfer values({n});
            update account set balance = balance + {n}, padding = randomblob({r.randrange(30000)}) where id = {n % 8};
            update account set balance = balance - {n} where id = {r.randrange(8)}; commit""")
        if n == last and delay == "none":
            kill()
        elif n == last:
            threading.Timer(r.uniform(0, 0.1), kill).start()
        print(n, flush=True)

def check(db, last):
    for query, wanted in ("pragma integrity_check", "ok"), ("select sum(balance) from account", 0), (
            f"select count(*) from transfer where n <= {last}", int(last)):
        got, = db.execute(query).fetchone()
        if got != wanted:
            sys.exit(f"{query}: {got} instead of {wanted}")

{"commit": commit, "check": check}[sys.argv[1]](sqlite3.connect(sys.argv[2], isolation_level=None), *sys.argv[3:])
PY
rounds=
for turn in $(seq "$(by_tier 1 8)"); do
    for round in $(by_tier "delete-none wal-random" "delete-none delete-random truncate-none truncate-random
        persist-random wal-none wal-random"); do
        tree=$round-$turn rounds="$rounds $round-$turn"
        writeback_mount a && mkdir "a/$tree" || fail "mount"
        "$python" bank.py commit "a/$tree/db" "${round%-*}" "$server" "${round#*-}" >"$tree.commits" 2>errors
        [ "$(wc -l <"$tree.commits")" -ge 20 ] || fail "$tree: $(cat errors)"
        forget_mount a
    done
done
writeback_mount a || fail "mount"
for tree in $rounds; do
    "$python" bank.py check "a/$tree/db" "$(tail -n 1 "$tree.commits")" || fail "$tree"
done
unmount "$T/a" || fail "unmount"
