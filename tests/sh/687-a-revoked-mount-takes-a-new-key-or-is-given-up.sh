#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl fs/fuse
# The advice that `cert revoke` and umount(8) give about a revoked mount works.
# umount does not wait while another test's mount namespace has a copy of the mount.
if [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/directories.sh"
need_fuse
cluster_start 1
await_level cluster
ln -s "$(command -v raftfs)" umount.fuse.raftfs
is_gone() { ! kill -0 "$1"; }

say "cert revoke names the mounts and the machines with the key"
mount_with kv -o conf="$T/cluster/client.conf" || fail "mount"
ctl cert revoke client 2>revoke.log && wait_for 30 grep "certificate was revoked" n1.log || fail "cert revoke"
grep -q "$T/kv, from" revoke.log && grep -q "client.conf on n1" revoke.log || fail "they are not named"

say "the first machine changes to its own key for new mounts"
send cluster machine-n1
has_access cluster || fail "new mounts have no access"

say "the running mount goes on with a new key of the old name"
ctl cert add client >cert.log && wait_for 60 mkdir -p kv/later || fail "the mount has no access"

say "umount says how to give up data that cannot be stored"
holder=$(mount_pid kv) server=$(server_pid kv)
mkfifo go
python3 -c 'import os
while os.write(1, b"text"):
    open("written", "w").close()
    os.read(0, 1)' <>go >kv/file &
writer=$!
kill_at_end $writer
wait_for 30 test -e written || fail "write"
node_kill 1 # If all nodes refuse the key, the writes fail instead.
rm written && echo >go && wait_for 5 test -e written # The next write is buffered, or waits itself.
kill -KILL $writer
wait $writer
./umount.fuse.raftfs "$T/kv" 2>umount.log &
waiting=$!
wait_for 30 grep "kill -KILL $holder" umount.log && kill -KILL "$holder" || fail "no advice"
wait_for 30 is_gone $waiting && wait_for 30 is_gone "$server" || fail "raftfs still waits"
