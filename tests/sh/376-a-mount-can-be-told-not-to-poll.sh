#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# With -o busy_poll=no a mount polls neither for requests nor for replies. Polling shows as sched_yield(2).
. "$(dirname "$0")/lib.sh"
need_fuse
strace -o /dev/null true 2>/dev/null || skip "no strace"
cluster_start 1
mkdir mnt
mounts="$mounts $T/mnt"
strace -f --seccomp-bpf -e trace=sched_yield -o calls raftfs -f -o "conf=$T/cluster/client.conf,busy_poll=no" "$T/mnt" 2>raftfs.log &
traced=$!
wait_for 20 is_mounted "$T/mnt" || fail "mount"
for i in $(seq 20); do echo "$i" >"mnt/$i" || fail "write"; done
unmount "$T/mnt" || fail "unmount"
wait $traced
yields=$(grep -c "sched_yield(" calls)
[ "$yields" -lt 10 ] || fail "$yields calls of sched_yield" # mux.c and change.c yield too, but rarely
