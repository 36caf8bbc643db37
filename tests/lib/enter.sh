#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# enter.sh [-n] [-b DIR:THERE]... ROOT COMMAND... - runs a command as root in a system that debian.sh made.
#
#   -n             without a network, but for loopback
#   -b DIR:THERE   a directory of this machine is seen at THERE
#
# The command has mounts and processes of its own, and none of them outlives it. ROOT becomes the root of that
# namespace, for a mere chroot may make no further namespaces, and tests do. Of the environment only MIRROR, proxies and
# RAFTFS_SEED, _DRAW and _SH_TIMEOUT are passed on. $RAFTFS_CCACHE names a directory for ccache that outlives the system.
set -eu
if [ "${1:-}" != --inside ]; then
    network=
    [ "${1:-}" != -n ] || network=--net
    exec unshare --mount --pid --ipc $network --fork --kill-child --propagation private sh "$0" --inside "$@"
fi
shift
binds=${RAFTFS_CCACHE:+$RAFTFS_CCACHE:/var/cache/ccache}
[ -z "$binds" ] || mkdir -p "$RAFTFS_CCACHE"
if [ "$1" = -n ]; then
    ip link set lo up
    shift
fi
while [ "$1" = -b ]; do
    binds="$binds
$2"
    shift 2
done
root=$(realpath -e "$1")
shift

mount --bind "$root" "$root"
echo "$binds" | while IFS=: read -r here there; do
    [ -n "$here" ] || continue
    mkdir -p "$root$there"
    mount --bind "$here" "$root$there"
done
cd "$root"
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
mount -t tmpfs -o mode=755 tmpfs run
[ -e etc/hosts ] || echo "127.0.0.1 localhost $(uname -n)" >etc/hosts
[ -L etc/mtab ] || ln -sf ../proc/self/mounts etc/mtab # made at boot; fusermount3 reads it
mkdir run/old
pivot_root . run/old
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
hash -r
umount -l run/old

for name in MIRROR http_proxy https_proxy no_proxy RAFTFS_SEED RAFTFS_DRAW RAFTFS_SH_TIMEOUT; do
    if value=$(printenv "$name"); then set -- "$name=$value" "$@"; fi
done
[ -z "${RAFTFS_CCACHE:-}" ] ||
    set -- RAFTFS_CCACHE=/var/cache/ccache CCACHE_DIR=/var/cache/ccache CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 "$@"
# No exec: this shell stays as the first process, which has to collect orphans.
env -i HOME=/root PATH="$PATH" "$@" || exit
