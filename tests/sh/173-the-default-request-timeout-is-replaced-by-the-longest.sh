#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Each kind of mount asks for the longest request timeout if the machine has a default one, and else for none.
# Only raftfs sees the changed sysctl; strace shows its answer to INIT.
. "$(dirname "$0")/lib.sh"
need_fuse
sysctl=/proc/sys/fs/fuse/default_request_timeout
[ -e $sysctl ] || skip "no request timeouts before Linux 6.15"
[ "$(id -u)" = 0 ] && unshare -m true 2>/dev/null || skip "run as root, for a mount namespace"
strace -o /dev/null true 2>/dev/null || skip "no strace"
cluster_start 1
ctl cert add guest --subtree / >/dev/null || fail "add a certificate"
mkdir mnt

# The last write of 80 bytes that answers with protocol 7; libfuse's own answer goes to a pipe before it.
cat >timeout.py <<'END'
import re, struct, sys
writes = [bytes.fromhex(m.replace("\\x", "")) for m in re.findall(r'"((?:\\x..){80})"', sys.stdin.read())]
answer = [w[16:] for w in writes if struct.unpack_from("IiQI", w)[::3] == (80, 7)][-1]
flags, flags2, seconds = struct.unpack_from("12xI16xI4xH", answer)
print(seconds if flags >> 30 & flags2 >> 10 & 1 else "none")
END
asked_for() { # CONF DEFAULT
    echo "$2" >default
    unshare -m sh -c '
        mount --bind default "$0" && strace -f -o trace -e trace=write -xx -s 80 sh -c "
            raftfs -o log=$1/mounts.log,conf=$1/cluster/$2.conf $1/mnt && { ls mnt; umount $1/mnt; }"
    ' $sysctl "$T" "$1" >/dev/null && python3 timeout.py <trace
}

for kind in client guest; do
    same "$(asked_for $kind 30)" 65535 "the timeout of a $kind where there is a default"
    same "$(asked_for $kind 0)" none "the timeout of a $kind where there is no default"
done
