#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Before Linux 6.18 raftfs waits for the lock of a directory to evict a file. A process that holds the lock waits for
# raftfs. If raftfs is killed or told to end then, both end.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to see where a thread waits"
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
evicts() { grep -qs fuse_reverse_inval_entry /proc/"$(server_of "$daemon")"/task/*/stack; }
has_ended() { ! grep -qs '^State:.[^Z]' /proc/"$1"/task/*/status; }
[ -r /proc/self/stack ] || skip "no /proc/PID/stack"

for signal in TERM KILL; do # after a kill nothing is reclaimed until the session has ended
    say "SIG$signal"
    mkdir "$signal" "a/$signal"
    mounts="$mounts $T/$signal"
    RAFTFS_NO_PRUNE=1 raftfs -f -o conf="$T/cluster/client.conf" "$T/$signal" 2>"$signal.log" &
    daemon=$!
    wait_for 20 is_mounted "$T/$signal" || fail "mount"
    python3 - "a/$signal" "$signal/$signal" <<'PY' 2>/dev/null &
import itertools, os, sys, threading
theirs, mine = sys.argv[1:]
def keep_locked(thread):
    for i in itertools.count():
        os.mkdir(f"{mine}/d{thread}.{i}")
for thread in range(4):
    threading.Thread(target=keep_locked, args=(thread,)).start()
for i in itertools.count():
    open(f"{mine}/f{i}", "w").close()
    os.unlink(f"{theirs}/f{i}")
PY
    worker=$!
    wait_for 30 evicts || fail "raftfs never waits for the directory"
    server=$(server_of $daemon)
    kill -"$signal" $daemon
    wait_for 20 has_ended $daemon && wait_for 20 has_ended "$server" || fail "raftfs does not end"
    wait_for 20 has_ended $worker || { kill $worker; fail "the process does not end"; }
    wait $daemon || [ "$signal" = KILL ] || fail "raftfs ended with an error"
    wait $worker
done
unmount "$T/a" || fail "unmount"
