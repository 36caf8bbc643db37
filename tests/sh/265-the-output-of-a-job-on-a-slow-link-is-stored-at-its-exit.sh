#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse
# A job leaves it to the exit to close its output, and the flush takes longer than an exit waits without progress.
# Another mount then has all of it.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
. "$top/tests/lib/namespaces.sh"
command -v tc >/dev/null || skip "no tc"
net_make 1
net_cluster_init
nodes_start 1
await_level cluster

mount_in() { # NAMESPACE DIR OPTION
    mkdir "$2" && mounts="$mounts $T/$2"
    nsenter --net="/run/netns/$net_tag.$1" raftfs -o "$3,log=$T/$2.log,conf=$T/cluster/client.conf" "$2" || fail "mount $2"
}
mount_in n1 near rw
mount_in c plain rw
mount_in c writeback writeback

job() { # DIR BYTES RATE
    say "$1: $2 bytes at $3"
    tc -n "$net_tag.c" qdisc replace dev eth0 root tbf rate "$3" burst 4k latency 100ms || skip "no tbf"
    python3 -c 'import os, sys; os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), os.urandom(int(sys.argv[2])))' \
        "$1/$1.$2" "$2" || fail "the job"
    same "$(wc -c <"near/$1.$2")" "$2" "the output"
}
job plain 500000 96kbit
job writeback 4000000 800kbit
! grep "no longer waits" plain.log writeback.log || fail "a job was let go"
