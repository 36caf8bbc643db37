#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/writeback
# The option writeback is refused where it cannot hold. `sync DIR` empties the log and the write buffers, and
# .raftfs/writeback and the metrics show that.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=2
cluster_start 1
mkdir refused

say "refusals"
expect_fail raftfs -o writeback,sync refused -- "writeback contradicts sync"
expect_fail raftfs -o dirsync,writeback refused -- "writeback contradicts dirsync"
ctl cert add guest --subtree / >/dev/null || fail "a guest's certificate"
expect_fail raftfs -o writeback "$T/cluster/guest.conf" refused -- "a guest's mount cannot use it"

say "without the option"
cluster_mount "$T/b" || fail "mount b"
same "$(cat b/.raftfs/writeback)" "state off" "the status file"

say "sync of a directory leaves nothing to lose, not even of a file that is still open"
port=$(free_port)
writeback_mount a -o "http=127.0.0.1:$port" || fail "mount a"
same "$(writeback_stat a state)" on "the state"
mkdir a/d || fail "mkdir"
cat >work.py <<'PY'
import os, signal, sys, urllib.request

def stat(field):
    with open("a/.raftfs/writeback") as f:
        return int(dict(line.split(None, 1) for line in f)[field])

n = 0
while stat("logged") < 20 and n < 5000:
    os.mknod(f"a/d/{n}")
    n += 1
with open("metrics", "wb") as out:
    out.write(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[2]).read())
directory = os.open("a/d", os.O_RDONLY)
file = os.open("a/d/open", os.O_WRONLY | os.O_CREAT)
os.write(file, b"buffered\n")
os.fsync(directory)
os.kill(int(sys.argv[1]), signal.SIGKILL)
print(n + 1, flush=True)
os._exit(0)
PY
made=$("$python" work.py "$server" "http://127.0.0.1:$port/metrics") || fail "the changes"
forget_mount a
same "$(find b/d -type f | wc -l)" "$made" "files"
same "$(cat b/d/open)" buffered "the open file"

say "the metrics count the log, and the manual names them"
grep -q '^raftfs_writeback_logged_total [1-9]' metrics || fail "nothing is logged: $(grep writeback metrics)"
grep -o '^raftfs_writeback_[a-z_]*' metrics | sort -u >served
grep -o 'raftfs_writeback_[a-z_]*' "$top/man/raftfs-metrics.7" | sort -u | diff served - ||
    fail "the manual (>) does not name what is served (<)"
