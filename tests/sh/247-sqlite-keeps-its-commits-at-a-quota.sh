#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/quota
# A transaction of SQLite exceeds a quota. Earlier commits stay in every mode, also if the connection began by
# truncating the journal or log of a process that was killed.
. "$(dirname "$0")/lib.sh"
need_fuse
python3 -c 'import sqlite3' 2>/dev/null || skip "python3 has no sqlite3"
embedded_mount "$T/mnt" -o data="$T/store" || fail "mount"
cat >modes.py <<'END'
import itertools, os, sqlite3

def connect():
    c = sqlite3.connect(f"{home}/db", isolation_level=None)
    c.executescript(f"pragma locking_mode={locking}; pragma synchronous={sync}; pragma journal_size_limit=0;"
                    f"pragma journal_mode={journal}; pragma cache_size=10")
    return c

def crash():
    c = connect()
    c.execute("create table t(i integer primary key, v, b)")
    for _ in range(6):
        c.executescript("with recursive n(i) as (select 1 union all select i + 1 from n where i < 100)"
                        "insert into t(v, b) select 0, randomblob(900) from n; pragma wal_checkpoint(truncate)")
    c.executescript("update t set v = 1 where i <= 100; begin; update t set v = 9 where i <= 200")
    os._exit(0)

for journal, locking, sync in itertools.product(("delete", "truncate", "persist", "wal"), ("normal", "exclusive"),
                                                ("off", "normal", "full")):
    home = f"mnt/{journal}-{locking}-{sync}"
    os.mkdir(home)
    os.setxattr(home, "raftfs.quota.bytes", b"1M")
    if os.fork() == 0:
        crash()
    assert os.wait()[1] == 0, home
    c = connect()
    c.executescript("pragma wal_checkpoint(truncate); update t set v = 2 where i <= 50")
    try:
        c.execute("update t set b = randomblob(900)")
        raise AssertionError(f"{home}: the quota was not reached")
    except sqlite3.Error:
        c.close()
    c = connect()
    got = c.execute("select count(*), sum(v) from t").fetchone() + c.execute("pragma integrity_check").fetchone()
    c.close()
    assert got == (600, 150, "ok"), f"{home}: {got}"
END
python3 modes.py || fail "commits are lost"
unmount "$T/mnt" || fail "unmount"
