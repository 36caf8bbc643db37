#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data fs/fuse
# The serving process is killed while it stores the pages of an msync(2). The next one gets the kernel's WRITE again.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
command -v ss >/dev/null || skip "no ss"

cluster_start 1
await_level cluster
mount_kind plain
mount_kind second

cat >program.py <<'END'
import errno, os, signal, sys
from mapped_locks import PAGE, Mapped, create

name, node = sys.argv[1], int(sys.argv[2])
PAGES = 8
create(f"plain/{name}", 2 * PAGES)
file = Mapped(f"plain/{name}")
file.bytes[:PAGES * PAGE] = b"x" * PAGES * PAGE
os.kill(node, signal.SIGSTOP)
try:
    if name == "written":
        os.pwrite(file.fd, b"y" * PAGES * PAGE, PAGES * PAGE)
    file.bytes.flush()
    os.fsync(file.fd)
    print("stored")
except OSError as e:
    print(errno.errorcode[e.errno])
END

node_has_unread_pages() {
    ss -Htnp | awk -v node="pid=$(node_pid 1)," 'index($0, node) && $2 > 32768 { found = 1 } END { exit !found }'
}
node_is_stopped() { grep -q '^State:.T' "/proc/$(node_pid 1)/status"; }
# No page is sent if the mount's lease has just run out, as it can on a busy machine.
hangs_in_msync() { # FILE
    PYTHONPATH=$top/tests/lib python3 program.py "$1" "$(node_pid 1)" >result &
    program=$!
    wait_for 60 node_is_stopped || fail "the node is not stopped" # until then the unread pages are those of create()
    wait_for 10 node_has_unread_pages && return
    node_kill 1 CONT
    wait "$program" || fail "the program"
    return 1
}
crash_during_msync() { # FILE
    hangs_in_msync "$1" || hangs_in_msync "$1" || hangs_in_msync "$1" || fail "no page was sent"
    expect_restart
    victim=$(server_pid "$T/plain")
    kill -KILL "$victim"
    node_kill 1 CONT
    wait_for 60 has_successor "$T/plain" "$victim" && wait "$program" || fail "the restart"
}

say "pages alone"
crash_during_msync mapped
same "$(cat result)" stored "the result of msync"
same "$(head -c 32768 second/mapped | tr -d x | wc -c)" 0 "bytes that are not stored"

say "beside a write(2) that had returned"
crash_during_msync written
same "$(cat result)" EIO "the result of msync"
