#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# The mount table shows a mount before the kernel's first request is answered. A service manager may stop it just then.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
ctl cert add guest --subtree / >/dev/null || fail "cert add"
mkdir mnt
mounts=$T/mnt
cat >stop.py <<'END'
import os, select, signal, subprocess, sys
conf, point = sys.argv[1:]
table = open("/proc/self/mounts")
changes = select.poll()
changes.register(table, select.POLLPRI)
raftfs = subprocess.Popen(["raftfs", "-f", "-o", f"conf={conf}", point], start_new_session=True)
while f" {point} " not in table.read() and raftfs.poll() is None:
    changes.poll(1000)
    table.seek(0)
os.killpg(raftfs.pid, signal.SIGTERM)
sys.exit(raftfs.wait(60))
END
for certificate in client guest; do
    for round in 1 2 3 4 5; do
        python3 stop.py "$T/cluster/$certificate.conf" "$T/mnt" 2>>mount.log || fail "$certificate, round $round: status $?"
        ! is_mounted "$T/mnt" || fail "$certificate, round $round: still mounted"
    done
done
