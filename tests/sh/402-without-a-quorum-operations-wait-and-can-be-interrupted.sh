#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# Two of three nodes stopped: an operation waits, Ctrl-C ends it, status says why; then all goes on.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/mnt" -o log="$T/mnt.log" || fail "mount"
echo x >mnt/f || fail "write"
mkfifo fifo
dd if=fifo of=mnt/h conv=fsync status=none 2>/dev/null &
late=$!
exec 9>fifo
opened() { [ -e mnt/h ]; }
wait_for 10 opened || fail "dd did not open its file"
set -- $(majority_without mnt.log) # a guest loses its open files with its node
node_kill "$1" && node_kill "$2"

say "a write waits"
sh -c 'echo y >mnt/g' 9>&- &
waiting=$!
no_leader() { ! ctl status >status 2>&1; }
wait_for 20 no_leader || fail "status still reports a leader"
kill -0 $waiting || fail "the write did not wait"

say "status says why"
says_why() { no_leader && grep -qi quorum status; } # a leader that is left takes a moment to resign
wait_for 20 says_why || { cat status; fail "no word of the quorum"; }

say "an interrupted operation ends"
timeout -s INT 3 cat "$T/mnt/f" >/dev/null 2>&1
same $? 124 "exit of the interrupted cat"
ended() { ! pgrep -f "cat $T/mnt/f" >/dev/null; }
wait_for 5 ended || fail "cat cannot be interrupted"

say "so does one whose written data cannot be flushed"
echo late >&9
exec 9>&-
# Once its lease is over, a guest's node cannot check a write without a quorum: then write(2) waits already.
is_guest mnt && call='1|74' || call=74
is_waiting() { grep -Eq "^($call) " "/proc/$late/syscall"; }
[ "$(uname -m)" = x86_64 ] && { wait_for 10 is_waiting || fail "dd is not in system call $call"; }
kill -INT $late # a background job of a shell ignores SIGINT: it must still be there
kill -TERM $late
gone() { ! kill -0 $late; }
wait_for 10 gone || fail "dd cannot be ended"
wait $late

say "with the quorum back the waiting write ends well"
node_start "$1"
wait $waiting || fail "the write failed"
same "$(cat mnt/g)" y "content"
late() { [ "$(cat mnt/h)" = late ]; }
is_guest mnt || wait_for 15 late || fail "what the ended dd had written did not arrive"
node_start "$2"
unmount "$T/mnt" || fail "unmount"
