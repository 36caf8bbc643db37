#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/task fs/fuse
# In a PID namespace that has kept the outer /proc, a task's leftover processes end, and a mount restarts in place.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] && unshare --pid --fork true 2>/dev/null || skip "run as root, for a PID namespace"
cluster_start 1
wait_for 20 ctl set job-access all || fail "set job-access"
node_end 1
unshare --pid --kill-child raftfsd -c "$T/cluster/n1.conf" >>n1.log 2>&1 &
kill_at_end $!
wait_for 30 ctl status || fail "the node does not start"

say "a command leaves a process behind"
cluster_mount "$T/mnt" && echo text >mnt/in || fail "mount"
printf 'input: /in\nmap: setsid perl -e "use POSIX; pause" %s </dev/null >/dev/null 2>&1 & cat\n' "$T" >left.job
cp left.job mnt/jobs/ && timeout 60 grep ^done mnt/jobs/left/wait || fail "$(cat mnt/jobs/left/status)"
is_ended() { ! pgrep -fx "perl -e use POSIX; pause $T"; }
wait_for 30 is_ended || fail "it still runs"

say "a restart finds the holder of the mount"
mkdir inner && mounts="$mounts $T/inner"
expect_restart
unshare --pid --kill-child sh -c '
    raftfs -o "log=$0/mounts.log,conf=$0/cluster/client.conf" "$0/inner" && raftfs --restart "$0/inner" &&
        cat "$0/inner/in" && umount "$0/inner"' "$T" >said 2>&1 || fail "$(cat said)"
grep -qx text said || fail "$(cat said)"
