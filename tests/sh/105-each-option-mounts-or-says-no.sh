#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# After raftfs with any option the mount is there and its status 0, or neither; and the mount is as asked.
. "$(dirname "$0")/lib.sh"
need_fuse
mkdir mnt
mounts="$T/mnt"

say "mounted"
for options in max_read=131072 ro noatime nosuid,nodev,noexec fsname=kv,subtype=x default_permissions \
    auto_unmount allow_other,sync,dirsync; do
    [ "$(id -u)" = 0 ] || case $options in *allow_other*) continue ;; esac
    embedded_mount "$T/mnt" -o "$options" || fail "-o $options is refused"
    is_mounted "$T/mnt" || fail "status 0 with -o $options, and nothing is mounted"
    ls mnt/jobs >/dev/null || fail "cannot read with -o $options"
    unmount "$T/mnt" || fail "unmount"
done

say "a size may have a suffix"
embedded_mount "$T/mnt" -o max_read=64K || fail "mount"
grep -q " $T/mnt .*max_read=65536" /proc/self/mounts || fail "$(grep " $T/mnt " /proc/self/mounts)"
unmount "$T/mnt" || fail "unmount"

say "refused, by name"
for options in umask=022 uid=1000 big_writes kernel_cache nonsense data max_read=12abc; do
    expect_fail raftfs -o "data=$T/store,$options" "$T/mnt" -- "$options"
    is_mounted "$T/mnt" && fail "mounted with -o $options"
done

say "a log that cannot be written is an error, and a relative name counts from here"
expect_fail raftfs -o "data=$T/store,log=$T/absent/log" "$T/mnt" -- "$T/absent/log"
embedded_mount "$T/mnt" -o log=here.log || fail "mount"
unmount "$T/mnt" || fail "unmount"
unmounted() { grep -q unmounted here.log; }
wait_for 10 unmounted || fail "nothing in here.log"
