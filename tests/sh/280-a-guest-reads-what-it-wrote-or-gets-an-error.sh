#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# A guest's node dies with buffered writes. Programs get errors in place of the old contents, until one of the remedies.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/kv" || fail "mount"
mkdir kv/d && echo old >kv/d/f || fail "prepare"
ctl cert add guest --subtree /d >/dev/null && guest_mount guest -o log="$T/guest.log" || fail "mount the guest"

serving_node() { sed -n 's/.*served by=n\([0-9]\).*/\1/p' guest.log | tail -n 1; }
command_mount() { python3 -c 'import os, sys; os.setxattr("guest", "raftfs.writeback", sys.argv[1].encode())' "$1"; }

say "a node that stops in order has stored the writes, also those of a locked file"
old=$(serving_node)
python3 - "$(node_pid "$old")" <<'EOF' || fail "the program"
import fcntl, os, select, signal, sys
node = os.pidfd_open(int(sys.argv[1]))
fd = os.open("guest/locked", os.O_WRONLY | os.O_CREAT)
fcntl.flock(fd, fcntl.LOCK_EX)
os.write(fd, b"stored")
signal.pidfd_send_signal(node, signal.SIGTERM)
select.select([node], [], [])
EOF
wait "$(node_pid "$old")"
node_start_and_meet "$old"
same "$(cat guest/locked)" stored "the locked file"

say "a node is killed, and comes back"
cat >kill.py <<'EOF'
import os, select, signal, sys, time
node = os.pidfd_open(int(sys.argv[1]))
files = [os.open("guest/" + name, os.O_WRONLY | os.O_CREAT) for name in ("f.new", "log")]
began = time.monotonic()
for fd in files:
    os.write(fd, b"newer\n")
signal.pidfd_send_signal(node, signal.SIGKILL)
took = time.monotonic() - began
select.select([node], [], [])
if took > 0.9:  # The buffers may have been stored.
    sys.exit(os.EX_TEMPFAIL)
EOF
for _ in 1 2 3; do
    old=$(serving_node)
    pid=$(node_pid "$old")
    python3 kill.py "$pid" &
    program=$!
    wait "$pid" 2>/dev/null
    node_start_and_meet "$old"
    wait $program # its exit waits for the end of the node's session
    status=$?
    [ $status = 75 ] || break
    wait_for 30 rm -f guest/f.new guest/log || fail "remove the files"
done
same "$status" 0 "the program's status"
expect_restart
wait_for 30 raftfs --restart "$T/guest" || fail "restart the guest" # it refuses until its failover has ended
same "$(stat -c %s guest/f.new)" 6 "the size"
same "$(stat -c '%s %W' guest/f.new | cut -d ' ' -f 1)" 6 "the size by statx"
expect_fail cat guest/f.new -- "Input/output error"
expect_fail cp guest/f.new guest/copy -- "Input/output error"
expect_fail mv guest/f.new guest/f -- "Input/output error"
expect_fail ln guest/f.new guest/link -- "Input/output error"
same "$(cat guest/f)" old "the file that was to be replaced"
for file in f.new log; do
    grep -q "inum $(stat -c %i guest/$file).*what is left.*sync -d FILE" guest.log || fail "the log does not name $file"
done

say "the remedies"
expect_fail sync guest/f.new -- "Input/output error"
cmp guest/f.new kv/d/f.new && mv guest/f.new guest/f || fail "sync does not end the mark"
expect_fail cat guest/log -- "Input/output error"
expect_fail command_mount nonsense -- "Invalid argument"
command_mount resume && cmp guest/log kv/d/log || fail "resume does not end the mark"
