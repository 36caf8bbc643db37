#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse
# A job leaves it to the exit to close its output, and the flush takes longer than an exit waits without progress.
# Another mount then has all of it. The same holds if the exit first closes a locked file, whose unlock waits for that flush.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
. "$top/tests/lib/namespaces.sh"
command -v tc >/dev/null || skip "no tc"
groups=0 # so one node leads, and the others send it little
net_make 3
net_cluster_init
nodes_start 3
await_level cluster
ctl cert add guest --subtree / >/dev/null || fail "cert add"
leads=n$(leader)

mount_in() { # NAMESPACE DIR CERTIFICATE OPTION
    mkdir -p "$2" && mounts="$mounts $T/$2"
    nsenter --net="/run/netns/$net_tag.$1" raftfs -o "$4,log=$T/$2.log,conf=$T/cluster/$3.conf" "$2" || fail "mount $2"
}
job() { # DIR BYTES SLOW_NAMESPACE RATE
    say "$1: $2 bytes at $4"
    tc -n "$net_tag.$3" qdisc add dev eth0 root tbf rate "$4" burst 4k latency 100ms || skip "no tbf"
    for lock in local.lock "$1/lock"; do
        python3 -c 'import fcntl, os, sys
lock, output = (os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC) for path in sys.argv[1:3])
fcntl.lockf(lock, fcntl.LOCK_EX)
os.write(output, os.urandom(int(sys.argv[3])))' "$lock" "$1/$1" "$2" || fail "the job"
        same "$(wc -c <"near/$1")" "$2" "the output"
        ! grep "no longer waits" "$1.log" || fail "the job was let go"
    done
    tc -n "$net_tag.$3" qdisc del dev eth0 root || fail "tc"
}
mount_in "$leads" near client rw

mount_in c plain client rw
job plain 500000 c 96kbit

mount_in c writeback client writeback
job writeback 4000000 c 800kbit

# A guest's flush crosses only the link between its node and the leader.
cut_way c "$leads"
mount_in c guest guest rw
job guest 4000000 "$(sed -n 's/.*served by=\(n[0-9]\).*/\1/p' guest.log)" 800kbit
