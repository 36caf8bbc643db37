#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/raftfsd fs/fuse
# After a power cut a node's address comes late. The node waits for it, and mount(8) waits longer than a command does.
. "$(dirname "$0")/lib.sh"
need_fuse
need_own_network
raftfsctl init "$T/cluster" --node n1=192.0.2.1:7001 >init.log 2>&1 || fail "init"
python3 -uc 'import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("notify")
while True: print(s.recv(4096).decode())' >told &
kill_at_end $!
wait_for 30 test -S notify || fail "no socket"
export NOTIFY_SOCKET="$T/notify"
mkdir mnt typed
mounts="$T/mnt"
from_fstab() { mount.fuse3 "$T/cluster/client.conf" "$T/mnt" -o rw,nosuid,nodev,_netdev -t fuse.raftfs; }

say "without its address a node reports that it is ready, and what it waits for"
node_start 1
wait_for 30 grep -q '^STATUS=n1 waits .*192.0.2.1' told && grep -qx READY=1 told || fail "told: $(cat told)"

if [ "$(by_tier short long)" = long ]; then
    say "an attempt from fstab ends by itself"
    expect_fail from_fstab -- "cannot mount the cluster"
fi

say "an attempt from fstab outlasts a later command, and succeeds when the address is there"
from_fstab 2>mount.log &
attempt=$!
kill_at_end $attempt
wait_for 30 grep -q waiting mount.log || fail "it does not wait"
expect_fail raftfs cluster/client.conf typed -- "cannot mount the cluster"
ip address add 192.0.2.1/32 dev lo || fail "ip"
wait $attempt && [ -d mnt/jobs ] || fail "the mount"
unmount "$T/mnt" || fail "unmount"
