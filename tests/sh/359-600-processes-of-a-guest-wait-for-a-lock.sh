#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/guest fs/fuse
# As many wait for a lock on a guest as on other mounts. They outlast a restart and a handover, and never block the unlock.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
[ "$(id -u)" = 0 ] || skip "only root can act as two users"
prlimit --pid $$ --nofile=4096: || skip "too few descriptors"
cluster_start 3
cluster_mount "$T/kv" || fail "mount"
mount_kind guest

# ask UID THREADS: each thread adds "locked" or its error to the file `results`.
cat >ask.py <<'PY'
import errno, fcntl, os, sys, threading
def ask(fd):
    try:
        fcntl.flock(fd, fcntl.LOCK_SH)
        os.write(1, b"locked\n")
    except OSError as e:
        os.write(1, errno.errorcode[e.errno].encode() + b"\n")
    os.close(fd)
files = [os.open(f"guest/{3 + i % 7}", os.O_RDONLY) for i in range(int(sys.argv[2]))]
os.setuid(int(sys.argv[1]))
for fd in files:
    threading.Thread(target=ask, args=(fd,)).start()
PY
ask() {
    python3 ask.py "$@" >>results &
    kill_at_end $!
}
# Several files, because more than 100 waiters on one cost much CPU time.
open_all() { exec 3>>"$1/3" 4>>"$1/4" 5>>"$1/5" 6>>"$1/6" 7>>"$1/7" 8>>"$1/8" 9>>"$1/9"; }
flock_all() { for fd in 3 4 5 6 7 8 9; do flock "$1" "$fd" || fail "flock $1"; done; }
has() { [ "$(grep -c "$2" results)" -ge "$1" ]; }
await() { wait_for 90 has "$@" || fail "expected $*, got: $(sort results | uniq -c)"; }

say "500 of one user wait, and 600 in all"
open_all kv && flock_all -x
ask 1000 510
await 10 ENOLCK
ask 1001 110
await 20 ENOLCK

say "they go on waiting after a restart of the mount, and on the next node"
upgrade "$T/guest"
first=$(sed -n 's/.*served by=n\([0-9]\).*/\1/p' guest.log | tail -n 1)
ctl node drain "n$first" >/dev/null && wait_for 60 grep -q "instead=n$first" guest.log || fail "drain"
same "$(wc -l <results)" 20 "the requests that have ended"
flock_all -u
await 600 locked

say "a mount with few descriptors keeps some for the unlock"
prlimit --pid "$(mount_pid "$T/guest")" --nofile=256 || fail "prlimit"
crash "$T/guest"
: >results
open_all guest && flock_all -x
ask 1000 280
await 112 ENOLCK
flock_all -u
await 168 locked
exec 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&-
