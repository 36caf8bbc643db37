#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/core cluster/client cluster/kv
# A busy mount loses the answers of two nodes and its requests to the third, until its session has timed out. Each call
# that was waiting succeeds, and takes effect once.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/namespaces.sh"
need_fuse
[ -z "${RAFTFS_WRITEBACK:-}" ] || skip "the time-out loses a write-back log"
net_make 3
net_cluster_init 3
nodes_start 3
wait_for 120 health || fail "$(ctl health)"
net_mount a || fail "mount a"

cat >calls.py <<'END'
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

def save(home, i):
    (home / "f").write_text(f"{i}")
    assert (home / "f").read_text() == f"{i}"

def append(home, i):
    log = os.open(home / "f", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
    for _ in range(20):
        os.write(log, b"x")
    os.close(log)
    assert (home / "f").read_text() == "x" * 20 * (i + 1)

def chmod(home, i):
    home.chmod(0o700 + i % 8)
    assert home.stat().st_mode & 7 == i % 8

def names(home, i):
    (home / "d").mkdir()
    (home / "d/f").touch(exist_ok=False)
    os.link(home / "d/f", home / "link")
    (home / "d/f").rename(f"{home}.moved")
    os.unlink(f"{home}.moved")
    (home / "link").unlink()
    (home / "d").rmdir()

def repeat(number, call):
    home, i = Path(f"a/{number}"), 0
    home.mkdir()
    while not os.path.exists("stop"):
        call(home, i)
        Path(f"busy/{number}").touch()
        i += 1

with ThreadPoolExecutor(16) as pool:
    list(pool.map(repeat, range(16), 4 * [save, append, chmod, names]))
END
mkdir busy
python3 calls.py &
calls=$!
all_are_busy() { [ "$(find busy -type f | wc -l)" = 16 ]; }
wait_for 60 all_are_busy || fail "the calls do not start"

has_timed_out() {
    nsenter --net="/run/netns/$net_tag.n1" raftfsctl -c "$T/cluster/admin.conf" session list --timed-out | grep -q ":$T/a"
}
{ drop_way n1 c && drop_way n2 c && drop_way c n3 && drop_way n3 c; } || fail "the network cannot be cut"
wait_for 120 has_timed_out || fail "the session does not time out"
: >stop
net_heal
wait $calls || fail "a call has failed, or has not happened exactly once"
unmount "$T/a" || fail "unmount a"
