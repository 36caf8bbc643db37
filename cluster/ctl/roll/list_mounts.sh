#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# list_mounts.sh - prints "current HOST:DIR" for each mount that the installed raftfs serves, and "outdated HOST:DIR" for
# the others. DIR has the kernel's escapes. It enters no mount, because one may hang or keep root out.
# shellcheck disable=SC3013 # every sh has -ef
holders=
for process in /proc/[0-9]*; do
    # The name comes first, because another program's file may be on a mount that hangs.
    read -r name 2>/dev/null <"$process/comm" && [ "$name" = raftfs-server ] &&
        [ "$process/exe" -ef /usr/local/bin/raftfs ] &&
        holders="$holders $(sed -n 's/^PPid:[[:blank:]]*//p' "$process/status")"
done

# The offset of a holder's lock names the device of its mount (fs/fuse/umount_helper.c).
devices=$(grep -v -e '->' /proc/locks | while read -r _ _ _ _ pid _ offset _; do
    case "$holders " in *" $pid "*) printf ' 0:%s' $((offset >> 42)) ;; esac
done)

grep -aF ' - fuse.raftfs ' /proc/self/mountinfo | while read -r _ _ device root dir _; do
    # Containers bind hundreds of subdirectories, which would exceed the limit of the output (remote/ssh.h).
    [ "$root" = / ] || continue
    case "$devices " in *" $device "*) state=current ;; *) state=outdated ;; esac
    printf '%s %s:%s\n' $state "$(uname -n)" "$dir"
done
