#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/lock fs/writeback cluster/client
# What only the serving process knew when it crashed: locks that it gave out by itself, attributes that the kernel
# caches, the text of an open status file, write delegations, and the write-back log.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
command -v setfattr >/dev/null || skip "no setfattr"
cluster_start 1
await_level cluster
mount_kind plain
mount_kind writeback
echo text >plain/f || fail "write"

say "locks are as the mount last gave them out, not as the cluster last heard"
expect_restart
python3 - "$(server_pid "$T/plain")" <<'PY' || fail "locks"
import fcntl, os, sys
here, there = open("plain/f", "r+"), open("writeback/f", "r+")
def is_free(byte):
    try:
        return fcntl.lockf(there, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, byte) is None
    except BlockingIOError:
        return False
for _ in range(20):
    fcntl.lockf(here, fcntl.LOCK_EX, 1, 0)
    fcntl.lockf(here, fcntl.LOCK_UN, 1, 0)
fcntl.lockf(here, fcntl.LOCK_EX, 1, 1)
os.kill(int(sys.argv[1]), 9)
fcntl.lockf(here, fcntl.LOCK_EX, 1, 2)
assert [is_free(byte) for byte in range(3)] == [True, False, False]
PY

say "attributes that the kernel has cached do not hide another mount's change"
expect_restart
timeout 60 python3 - "$(server_pid "$T/plain")" <<'PY' || fail "attributes"
import os, sys
os.close(os.open("plain/g", os.O_CREAT, 0o644))
fd = os.open("plain/g", os.O_PATH)
while os.getxattr(f"/proc/self/fd/{fd}", "raftfs.kept") != b"1":
    os.fstat(fd)
os.kill(int(sys.argv[1]), 9)
os.chmod("writeback/g", 0o600)
assert os.fstat(fd).st_mode & 0o777 == 0o600
PY

say "an open status file keeps its text"
exec 5<plain/.raftfs/restarts
before=$(cat plain/.raftfs/restarts)
crash "$T/plain"
same "$(cat <&5)" "$before" "the text"
exec 5<&-

say "a program that is killed while the new process waits for the cluster leaves no lock"
exec 5<>plain/f
python3 -c 'import fcntl, signal; fcntl.lockf(5, fcntl.LOCK_EX); open("held", "w"); signal.pause()' &
locker=$!
mkfifo never
cat never & # keeps the file open, so that no RELEASE ends the lock
kill_at_end $!
exec 5<&-
wait_for 20 [ -e held ] || fail "no lock"
python3 -c 'import fcntl, os, signal
signal.signal(signal.SIGALRM, lambda *_: os._exit(0))
fcntl.lockf(open("plain/f", "r+"), fcntl.LOCK_EX)' &
waiter=$!
wait_for 20 grep -q waits plain/.raftfs/locks || fail "no waiter"
node_kill 1 STOP
crash "$T/plain"
kill -ALRM $waiter
wait $waiter || fail "a timer does not end a wait for a lock"
kill $locker
wait $locker 2>/dev/null
crash "$T/plain" # the unlock is still owed
node_kill 1 CONT
timeout 20 python3 -c 'import fcntl; fcntl.lockf(open("writeback/f", "r+"), fcntl.LOCK_EX)' || fail "it stays locked"
: >never

say "a job whose spec was closed runs, once"
expect_restart
python3 - "$(server_pid "$T/plain")" "$(node_pid 1)" <<'PY' || fail "submit"
import os, signal, sys
spec = os.open("plain/jobs/once.job", os.O_WRONLY | os.O_CREAT)
os.write(spec, b"input: /f\nmap: cat\n")
os.close(spec)
os.kill(int(sys.argv[2]), signal.SIGSTOP)  # the launch follows the close, and now waits
os.system(f"kill -KILL {sys.argv[1]}; kill -CONT {sys.argv[2]}")
PY
timeout 30 grep -q ^done plain/jobs/once/wait && [ ! -e plain/jobs/.history ] || fail "$(cat plain/jobs/once/status)"

say "it is the text that close(2) has checked"
exec 5>plain/jobs/checked.job
cat plain/jobs/once.job >&5 || fail "write"
python3 -c 'import os, socket
ends = socket.socketpair()  # a descriptor in transit delays the RELEASE, and needs no further FLUSH
socket.send_fds(ends[0], [b"x"], [5])
os.close(5)
open("sent", "w")
open("never").read()' &
exec 5>&-
wait_for 20 [ -e sent ] && python3 -c 'import os; os.truncate("plain/jobs/checked.job", 3)' || fail "truncate"
upgrade "$T/plain"
: >never
timeout 30 grep -q ^done plain/jobs/checked/wait || fail "$(cat plain/jobs/checked/status)"

say "a spec whose end was lost does not run"
loses_end_of_spec() {
    expect_restart
    cut=plain/jobs/cut$(expected_restarts)
    python3 - "$(server_pid "$T/plain")" "$cut.job" <<'PY'
import os, sys
spec = os.open(sys.argv[2], os.O_WRONLY | os.O_CREAT)
os.write(spec, b"input: /f\nmap: cat\n")
os.close(os.dup(spec))
os.write(spec, b"reduce: wc -l\n")
os.kill(int(sys.argv[1]), 9)
try:
    os.close(spec)
except OSError:
    sys.exit(0)
sys.exit(1)
PY
}
wait_for 10 loses_end_of_spec || fail "it was always stored"
upgrade "$T/plain" # which waits for the RELEASE
grep -q "^state  *submitted" "$cut/status" || fail "$(cat "$cut/status")"

say "changes that were only logged are reported, until the user acknowledges that"
mkdir writeback/d || fail "mkdir"
crashes_with_log() {
    expect_restart
    python3 - "$(server_pid "$T/writeback")" <<'PY' || fail "mkdir"
import os, sys, tempfile
made = [tempfile.mkdtemp(dir="writeback/d") for _ in range(50)]
os.kill(int(sys.argv[1]), 9)
open("last", "w").write(os.path.basename(made[-1]))
PY
    cat writeback/.raftfs/restarts || fail "no successor"
    [ -e "plain/d/$(cat last)" ] || return 0
    setfattr -n raftfs.writeback -v resume writeback # a batch that was stored, but not answered, counts as lost
    return 1
}
wait_for 60 crashes_with_log || fail "the log was always empty"
upgrade "$T/writeback"
expect_fail mkdir writeback/d/new -- "Input/output error"
expect_fail sync writeback/d -- "Input/output error"
setfattr -n raftfs.writeback -v resume writeback || fail "resume"
crash "$T/writeback"
mkdir writeback/d/new && same "$(ls writeback/d)" "$(ls plain/d)" "the directory" || fail "mkdir"
! grep "session lost" writeback.log || fail "the write delegation was not returned"
