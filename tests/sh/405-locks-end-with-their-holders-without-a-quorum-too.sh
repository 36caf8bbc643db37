#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock
# A process that is killed, or is told to close a file, while no quorum answers lets go of its fcntl locks all the same.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3 to hold fcntl locks"
cluster_start 3
cluster_mount "$T/mnt" -o log="$T/mnt.log" && cluster_mount "$T/other" || fail "mount"

# Locks mnt/NAME, when told writes and syncs it, closes it and lives on.
cat >hold.py <<'PY'
import fcntl, os, signal, sys
class Stop(Exception): pass
def stop(*_): raise Stop
name = sys.argv[1]
fd = os.open("mnt/" + name, os.O_RDWR | os.O_CREAT)
signal.signal(signal.SIGTERM, stop)
fcntl.lockf(fd, fcntl.LOCK_EX)
try:
    print("held", flush=True)
    open(name + ".go").read()
    os.write(fd, b"written")
    os.fsync(fd)
except Stop:
    pass
os.close(fd)
print("closed", flush=True)
signal.pause()
PY
says() { grep -qx "$2" "$1.out"; }
is_free() { # on the other mount: on this one the kernel may call a new process by the ended one's name
    python3 -c 'import fcntl, sys; fcntl.lockf(open(sys.argv[1], "r+"), fcntl.LOCK_EX | fcntl.LOCK_NB)' "other/$1"
}
for name in killed closer; do
    mkfifo $name.go
    python3 "$T/hold.py" $name >$name.out &
    eval "$name=$!"
    wait_for 10 says $name held || fail "$name has no lock"
    is_free $name 2>/dev/null && fail "the lock of $name excludes nobody"
done

say "one holder is killed without a quorum"
set -- $(majority_without mnt.log) # a guest loses its locks with its node
node_kill "$1" STOP && node_kill "$2" STOP
no_leader() { ! ctl status; }
wait_for 20 no_leader || fail "status still reports a leader"
kill -KILL "$killed"
gone() { ! kill -0 "$killed"; }
wait_for 10 gone || fail "it cannot end"

say "the other one gets a signal in its fsync, then it closes the file"
: >closer.go
# Once its lease is over, a guest's node cannot check a write without a quorum: then write(2) waits already.
is_guest mnt && call='1|74' || call=74
is_waiting() { grep -Eq "^($call) " "/proc/$closer/syscall"; }
[ "$(uname -m)" = x86_64 ] && { wait_for 10 is_waiting || fail "it is not in system call $call"; }
kill -TERM "$closer"

say "with the quorum back both locks are free"
node_kill "$1" CONT && node_kill "$2" CONT
wait_for 20 says closer closed || fail "close does not return"
wait_for 20 is_free killed || fail "the killed one's lock stays"
is_free closer || fail "the lock of a closed file stays"
is_guest mnt || same "$(cat mnt/closer)" written "what was written before the close"
kill -KILL "$closer"
wait "$closer"
unmount "$T/mnt" && unmount "$T/other" || fail "unmount"
