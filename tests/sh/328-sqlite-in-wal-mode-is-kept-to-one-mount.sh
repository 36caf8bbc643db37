#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock
# SQLite in WAL mode shares memory, which two mounts cannot: a process that opens the database on
# the second one gets an error. On one mount many processes use it.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v sqlite3 >/dev/null || skip "no sqlite3"
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
sqlite3 a/db 'pragma journal_mode=wal; create table t(n)' >/dev/null || fail "make the database"

mkfifo go
sqlite3 a/db <go >first.out 2>&1 &
exec 5>go
echo "insert into t values(1); select 'open';" >&5
wait_for 10 grep -q open first.out || fail "the first one does not open it"
expect_fail sqlite3 b/db "insert into t values(2)" -- "locking protocol"
for i in 3 4 5; do sqlite3 -cmd ".timeout 20000" a/db "insert into t values($i)" || fail "another process of a"; done
exec 5>&-
wait $! || fail "the first one"
sqlite3 b/db "insert into t values(6)" || fail "b, when nobody has it open on a"
same "$(sqlite3 a/db 'select group_concat(n) from t; pragma integrity_check' | paste -sd ' ')" "1,3,4,5,6 ok" "the rows"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
