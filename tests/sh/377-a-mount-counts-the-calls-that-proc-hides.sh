#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# A mount that may not trace its callers counts the system calls that it cannot see; another one counts none.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v curl >/dev/null || skip "no curl"
command -v python3 >/dev/null || skip "no python3"
[ "$(id -u)" = 0 ] || skip "run as root, to drop CAP_SYS_PTRACE"
cluster_start 1
port=$(free_port 2)
mkdir blind
mounts="$mounts $T/blind"
cluster_mount "$T/seeing" -o "http=127.0.0.1:$port" || fail "mount"
setpriv --bounding-set -sys_ptrace raftfs -o log="$T/mounts.log" -o "conf=$T/cluster/client.conf,http=127.0.0.1:$((port + 1))" "$T/blind" || fail "mount"
: >seeing/f && ln seeing/f seeing/g || fail "ln"
for dir in seeing blind; do # two lookups find one inode, so raftfs asks whether the call is a rename
    python3 -c 'import os, sys; os.rename(*sys.argv[1:])' $dir/f $dir/g || fail "rename"
done
hidden() { curl -sf "http://127.0.0.1:$1/metrics" | sed -n 's/^raftfs_hidden_calls_total //p'; }
same "$(hidden "$port")" 0 "hidden calls where /proc shows all"
[ "$(hidden $((port + 1)))" -gt 0 ] || fail "the hidden call is not counted"
