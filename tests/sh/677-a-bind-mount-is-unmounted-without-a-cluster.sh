#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# At shutdown systemd runs `umount -c`, which calls our helper. That must not ask a cluster that is gone.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to bind a directory"
is_unbound() { ! grep -q " $T/home " /proc/self/mounts; }
cluster_start 1
mkdir mnt home
ln -s "$bin/fs/fuse/raftfs" umount.fuse.raftfs
mounts=$T/home
cluster_mount "$T/mnt" && mkdir mnt/home && mount --bind mnt/home home && sync home || fail "bind"
node_end 1
needs_cluster() { ! timeout --foreground -s KILL 1 stat home; }
wait_for 60 needs_cluster || fail "its attributes stay cached"
./umount.fuse.raftfs "$T/home" >umount.log 2>&1 &
kill_at_end $!
wait_for 30 is_unbound || fail "umount waits"
