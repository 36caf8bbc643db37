#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/raftfsd
# SIGHUP: a raftfsd whose terminal is closed hands over and says that it ends, as at SIGTERM. One
# without a terminal, or started by nohup, goes on: nobody hung up.
. "$(dirname "$0")/lib.sh"
command -v script >/dev/null || skip "no script(1) to make a terminal"
cluster_start 3

node_start_with() { # I OTHERS COMMAND...: after it has ended, until so many others met it again
    i=$1 met=$(($(times_met "$1") + $2))
    shift 2
    "$@" >>"$T/n$i.log" 2>&1 &
    eval "pid_$i=$!"
    kill_at_end $!
    wait_for 20 met_again "$i" "$met" || fail "n$i is not met again"
}
process_of() { pgrep -f "^raftfsd -c $T/cluster/n$1.conf"; }
lead() { wait_for 20 ctl leader move "n$1" || fail "n$1 does not lead"; }

say "the terminal of the leader is closed"
node_end 1
node_start_with 1 2 script -qc "exec raftfsd -c $T/cluster/n1.conf 2>>$T/n1.log" /dev/null
daemon=$(process_of 1)
lead 1
node_kill 1 KILL # the terminal's other end
gone() { ! kill -0 "$daemon"; }
wait_for 20 gone || fail "n1 goes on without its terminal"
grep -q 'stop why="Hangup"' n1.log || fail "n1 did not say why it ends"
grep 'hand-over gid=0' n1.log | grep -q . || fail "n1 did not hand over"

say "nobody hung up"
node_end 2
node_start_with 2 1 setsid -w raftfsd -c "$T/cluster/n2.conf"
daemon=$(process_of 2)
kill -HUP "$daemon"
wait_for 20 grep -q 'SIGHUP' n2.log || fail "n2 does not say that it goes on"
lead 2
same "$(process_of 2)" "$daemon" "the process of n2"
