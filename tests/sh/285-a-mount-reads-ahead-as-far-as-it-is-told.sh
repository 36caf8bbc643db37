#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# -o readahead reaches the kernel. Without a writable /sys, as for an ordinary user, it can only lower the kernel's value.
[ -n "${OWN_MOUNTS:-}" ] || ! unshare -m true 2>/dev/null || OWN_MOUNTS=1 exec unshare -m sh "$0"
. "$(dirname "$0")/lib.sh"
need_fuse
[ -n "${OWN_MOUNTS:-}" ] && [ -w /sys/class/bdi ] || skip "run as root, with mount namespaces and a writable /sys"
cluster_start 1
await_level cluster
ctl cert add visitor --subtree / >/dev/null || fail "cert add"

gives() { # KIB OPTION
    cluster_mount mnt -o "$2" && guest_mount visitor -o "$2" || fail "mount with $2"
    for each in mnt visitor; do
        same "$(cat "/sys/class/bdi/$(mountpoint -d $each)/read_ahead_kb")" "$1" "read-ahead of $each with $2"
        unmount $each || fail "unmount"
    done
}

gives 8192 rw
gives 2048 readahead=2048
gives 1024 readahead=1M
gives 0 readahead=3 # Linux counts whole pages.
for value in 1G -1 65537 ''; do
    expect_fail raftfs -o "conf=$T/cluster/client.conf,readahead=$value" "$T/mnt" -- "a number of KiB"
done

say "without a writable /sys"
mount -o remount,bind,ro /sys || fail "make /sys read-only"
gives 64 readahead=64
gives 128 readahead=2048
grep -q 'readahead=2048 is cut to 128' mounts.log || fail "no warning"
