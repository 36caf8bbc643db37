#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# A guest leaves a node that still has its buffered data and an unanswered request. Neither overwrites what the guest
# stores through the next node, and fsync reports that the data may be lost.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/kv" || fail "mount"
mkdir kv/d && echo text >kv/d/other || fail "prepare"
ctl cert add guest --subtree /d >/dev/null && guest_mount guest -o log="$T/guest.log" || fail "mount the guest"

serving_node() { sed -n 's/.*served by=n\([0-9]\).*/\1/p' guest.log | tail -n 1; }
waits() { grep -c 'changes wait' guest.log; }
is_held_up() { [ "$(waits)" -gt "$waited" ] || [ -e "$file.done" ]; }

# FILE SIGNAL: the guest's node, $old, gets the signal in the middle of a program's work.
fail_over() {
    file=$1 waited=$(waits)
    old=$(serving_node)
    python3 - "$file" "$2" "$(node_pid "$old")" <<'EOF' &
import contextlib, os, signal, sys
name, signal_name, pid = sys.argv[1:]
fd = os.open("guest/" + name, os.O_RDWR | os.O_CREAT)
os.write(fd, b"old")
os.kill(int(pid), signal.Signals["SIG" + signal_name])
with contextlib.suppress(OSError):
    os.pwrite(fd, b"OLD", 0)
fd = os.open("guest/" + name, os.O_WRONLY)
os.write(fd, b"new")
with contextlib.suppress(OSError):
    os.fsync(fd)
    sys.exit("fsync does not report that the first write may be lost")
os.fsync(fd)
open(name + ".done", "w").close()
EOF
    program=$!
    kill_at_end $program
    wait_for 60 is_held_up || fail "the guest does not leave n$old"
    same "$(cat guest/other)" text "a file that is read meanwhile"
}

# A node that ends stores all that it still can.
check() {
    wait $program || fail "the program"
    node_end "$old"
    node_start_and_meet "$old"
    same "$(cat "kv/d/$file")" new "the file"
}

say "the node resumes while changes wait for it"
fail_over resumed STOP
node_kill "$old" CONT
check

say "the node is restarted: it ends its old session"
fail_over restarted KILL
wait "$(node_pid "$old")" 2>/dev/null
node_start_and_meet "$old"
check
session=$(sed -n 's/.*changes wait.* session=\([0-9]*\).*/\1/p' guest.log | tail -n 1)
! grep "expire client=$session\$" n?.log || fail "the guest has waited for the session to expire"

say "sync checks a redirection whose node has died"
old=$(serving_node)
pid=$(node_pid "$old") # in the redirection, the end of this subshell would flush the file
{ echo lost && kill -KILL "$pid"; } >guest/redirected &
program=$!
wait "$pid" 2>/dev/null
node_start_and_meet "$old" # the close waits for the end of its session
wait $program
expect_fail sync guest/redirected -- "Input/output error"
sync guest/redirected || fail "the loss is reported twice"

if [ "$(by_tier short long)" = long ]; then
    touch guest/other || fail "changes do not go on"
    say "the node resumes after its session has expired"
    fail_over expired STOP
    wait_for 120 [ -e expired.done ] || fail "changes do not go on"
    node_kill "$old" CONT
    check
fi
