#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Without a quorum raftfs says what it waits for; killed, it leaves nothing that mounts later. What is
# mounted says in its log when its cluster is out of reach, and when it is back.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
mkdir mnt given-up
mounts="$T/mnt $T/given-up"
cluster_mount "$T/mnt" -o log="$T/mount.log" || fail "mount"
node_kill 2 && node_kill 3

say "says what it waits for"
raftfs -o conf="$T/cluster/client.conf" "$T/given-up" 2>said &
waiting=$!
says() { grep -q "waiting for the cluster: .*n[23]" said; }
wait_for 15 says || fail "said: $(cat said)"

say "killed, it leaves no process"
kill -KILL $waiting
none_left() { ! pgrep -f -- "$T/given-up" >/dev/null; }
wait_for 10 none_left || fail "a process still waits"
is_mounted "$T/given-up" && fail "mounted"

say "a mount that waits says so in its log, and when that is over"
logs() { grep -q "$1" mount.log; }
wait_for 30 logs "cluster out of reach.*n[23]" || fail "no word of the cluster"
node_start 2
wait_for 30 logs "cluster in reach again" || fail "no word of its return"
unmount "$T/mnt" || fail "unmount"

say "SIGTERM unmounts one in the foreground, whose status is 0"
raftfs -d -o conf="$T/cluster/client.conf" "$T/mnt" 2>foreground.log &
raftfs=$!
wait_for 10 is_mounted "$T/mnt" || fail "mount -f"
kill -TERM $raftfs
wait $raftfs
same $? 0 "status after SIGTERM"
is_mounted "$T/mnt" && fail "still mounted"
grep -q "opcode: INIT" foreground.log || fail "-d does not print the requests"

say "a daemon keeps nothing that its caller had open"
embedded_mount "$T/mnt" 9>lock || fail "mount"
{ flock -n 9 && unmount "$T/mnt" && embedded_mount "$T/mnt"; } 9>lock || fail "mount under a lock"
flock -n lock true || fail "a daemon holds its caller's lock"
unmount "$T/mnt" || fail "unmount"
