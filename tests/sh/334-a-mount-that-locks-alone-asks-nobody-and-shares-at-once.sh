#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock
# A mount that is the only one to lock a file gives out the locks by itself. Another mount that wants one
# gets it all the same, and two that work on a file at once exclude each other, lock by lock.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to hold fcntl locks"
cluster_start 3
cluster_mount "$T/a" && cluster_mount "$T/b" || fail "mount"

# count.py FILE N fcntl|flock: adds N to the number in FILE, one at a time, each under a lock.
cat >count.py <<'PY'
import fcntl, os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
lock = fcntl.lockf if sys.argv[3] == "fcntl" else fcntl.flock
for _ in range(int(sys.argv[2])):
    lock(fd, fcntl.LOCK_EX)
    n = int(os.pread(fd, 20, 0))
    os.pwrite(fd, b"%d\n" % (n + 1), 0)
    lock(fd, fcntl.LOCK_UN)
PY
# look.py FILE: locks it 1,000 times and writes nothing.
cat >look.py <<'PY'
import fcntl, os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
for _ in range(1000):
    fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    fcntl.lockf(fd, fcntl.LOCK_UN)
PY
requests() { getfattr -n raftfs.requests --only-values a | tr -c '0-9\n' ' ' | awk '{ print $1 + $2 }'; }

say "alone"
echo 0 >a/n
if command -v getfattr >/dev/null; then
    few() { # a lease that ran out on a busy machine costs some more
        before=$(requests)
        python3 look.py a/n || fail "a lock is refused"
        [ $(($(requests) - before)) -lt 500 ]
    }
    wait_for 60 few || fail "2,000 locks and unlocks ask the cluster $(($(requests) - before)) times"
fi

for kind in fcntl flock; do
    say "$kind: in turn, and both at once"
    echo 0 >a/n
    for i in 1 2 3; do
        python3 count.py a/n 8 $kind && python3 count.py b/n 8 $kind || fail "count"
    done
    same "$(cat a/n) $(cat b/n)" "48 48" "the number after turns"
    python3 count.py a/n 25 $kind &
    first=$!
    python3 count.py a/n 25 $kind &
    second=$!
    python3 count.py b/n 25 $kind && wait $first && wait $second || fail "count at once"
    same "$(cat a/n) $(cat b/n)" "123 123" "the number"
done

if command -v sqlite3 >/dev/null; then
    say "sqlite on both"
    sqlite3 a/db 'create table t(who, n)' || fail "create table"
    writer() {
        for n in $(seq 40); do echo "insert into t values('$1', $n);"; done |
            sqlite3 -bail -cmd '.timeout 60000' "$1/db"
    }
    writer a &
    first=$!
    writer b || fail "the writer on b"
    wait $first || fail "the writer on a"
    same "$(sqlite3 b/db 'select count(*) from t; pragma integrity_check' | paste -sd ' ')" "80 ok" "rows"
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
