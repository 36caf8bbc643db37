#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock
# Processes on an ordinary, a write-back and a guest mount raise one counter under a lock. A turn costs no more with many
# waiters, and waiters whose mount restarts or hangs keep nobody out.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
cluster_start 3
await_level cluster
await_shards
for kind in plain writeback guest; do mount_kind $kind; done
mkdir writeback/d && echo 0 >writeback/d/counter || fail "create"

cat >count.py <<'PY'
import concurrent.futures, fcntl, os, sys
mount, threads, turns = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
def count(_):
    fd = os.open(f"{mount}/d/counter", os.O_RDWR)
    for _ in range(turns):
        fcntl.flock(fd, fcntl.LOCK_EX)
        os.pwrite(fd, b"%d\n" % (int(os.pread(fd, 20, 0)) + 1), 0)
        os.write(1, f"{mount}\n".encode())
        fcntl.flock(fd, fcntl.LOCK_UN)
list(concurrent.futures.ThreadPoolExecutor(threads).map(count, range(threads)))
PY
total=0 counters=
count() { # MOUNT THREADS TURNS
    timeout 100 python3 count.py "$@" >>order 5<&- &
    counters="$counters $!" total=$((total + $2 * $3))
}
finish() {
    for pid in $counters; do wait "$pid" || fail "a process has failed"; done
    counters=
    same "$(cat plain/d/counter)" $total "the counter"
}
has_waiters() { [ "$(grep -c waits "$1/.raftfs/locks")" = "$2" ]; }
queue_up() { count "$@" && wait_for 30 has_waiters "$1" "$2" || fail "no waiters on $1"; }
exec 5<plain/d/counter
hold() { flock 5 || fail "lock"; }
release() { flock -u 5 || fail "unlock"; }
writes() {
    python3 -c 'import os, re
print(sum(int(re.findall(rb"\d+", os.getxattr(m, "raftfs.requests"))[1]) for m in ("plain", "writeback")))' || fail "no count"
}

say "waiters do not race: a turn writes the lock, the counter and the unlock"
hold
queue_up plain 15 1
queue_up writeback 15 1
before=$(writes)
release
finish
[ $(($(writes) - before)) -le $((30 * 5)) ] || fail "$(($(writes) - before)) writes for 30 turns"

say "waiters survive restarts of their mount"
hold
queue_up writeback 30 1
count guest 2 1
upgrade "$T/writeback"
wait_for 30 has_waiters writeback 30 || fail "the waiters are gone"
crash "$T/writeback"
release
finish

say "a guest passes the waiters of a mount that hangs, before that one's session ends"
hold
queue_up writeback 30 1
server=$(server_pid "$T/writeback")
kill -STOP "$server"
release
timeout 20 flock guest/d/counter true
passed=$?
kill -CONT "$server"
same $passed 0 "the status of flock"
finish

say "no turn is lost or doubled when leaders change"
has_turns() { [ "$(wc -l <order)" -ge "$1" ]; }
for victim in $(majority_without guest.log | cut -d ' ' -f "$(by_tier 1 1,2)"); do
    : >order
    for kind in plain writeback guest; do count $kind 2 "$(by_tier 15 50)"; done
    wait_for 30 has_turns 10 || fail "no turns"
    node_kill "$victim"
    finish
    node_start_and_meet "$victim"
done
[ "$(by_tier short long)" = long ] || exit 0

say "nor when the file's shard moves"
for group in 1 2 3; do
    for kind in plain writeback guest; do count $kind 2 40; done
    for change in leave join; do
        raftfsctl -c cluster/admin.conf --timeout 60 group $change $group && await_shards || fail "group $change"
    done
    finish
done

say "300 readers, more than a row lists, hold the lock together"
hold
timeout 100 python3 - 5<&- <<'PY' &
import concurrent.futures, fcntl, os, threading
together = threading.Barrier(300)
def read(n):
    fcntl.flock(os.open(("plain", "writeback")[n % 2] + "/d/counter", os.O_RDONLY), fcntl.LOCK_SH)
    together.wait()
list(concurrent.futures.ThreadPoolExecutor(300).map(read, range(300)))
PY
counters=$!
wait_for 60 has_waiters plain 150 && wait_for 60 has_waiters writeback 150 || fail "they do not wait"
release
finish
