#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# Each write that waits for the node has a thread of the guest's mount, which holds its data.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to wait with many threads"
cluster_start 1
cluster_mount "$T/kv" && mkdir kv/public || fail "mount"
ctl cert add guest --subtree /public >/dev/null || fail "add"
guest_mount guest || fail "the guest's mount"
pid=$(server_pid guest) || fail "no raftfs"
megabytes() { awk '$1 == "RssAnon:" { print int($2 / 1024) }' "/proc/$pid/status"; }
before=$(megabytes)

say "80 threads write while the node stands still"
python3 - "$(node_pid 1)" <<'END' &
import os, signal, sys, threading
data = b"x" * (1 << 20)
files = [os.open("guest/%d" % i, os.O_CREAT | os.O_WRONLY | os.O_DIRECT) for i in range(80)]
for f in files:
    os.write(f, b"x")  # the first write asks for more than that
os.kill(int(sys.argv[1]), signal.SIGSTOP)
for f in files:
    threading.Thread(target=os.write, args=(f, data)).start()
END
burst=$!
all_wait() { [ "$(ls "/proc/$pid/task" | wc -l)" -ge 80 ]; }
wait_for 60 all_wait || fail "the threads do not wait"
node_kill 1 CONT
wait $burst || fail "the burst"
echo "before: $before MB, afterwards: $(megabytes) MB"
is_small() { [ "$(megabytes)" -lt $((before + 30)) ]; }
wait_for 20 is_small || fail "the mount keeps $(megabytes) MB; it had $before MB"
