#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# x-systemd.automount: autofs lets only the process group of its daemon reach the mount point, and
# systemd runs mount(8) in that group. Here the test's own group plays that part.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to mount autofs"
group=$(ps -o pgid= $$ | tr -d " ")
mkdir mnt
mkfifo requests
exec 7<>requests
mount -t autofs -o "fd=7,pgrp=$group,minproto=5,maxproto=5,direct" autofs "$T/mnt" || skip "no autofs"
tmpfs="$tmpfs $T/mnt"

mounts="$mounts $T/mnt"
timeout --foreground 30 raftfs -o data="$T/store" "$T/mnt" || fail "mount"
echo hello >mnt/file || fail "write"
unmount "$T/mnt" || fail "unmount"
