#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# A task that runs a command has a mount namespace, with copies of all mounts. Where mounts are private, as in
# containers, these copies stay when the originals go: raftfs must end by its unmount nevertheless.
# Until then, the command sees it.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
need_fuse
[ -n "${OWN_MOUNTS:-}" ] || skip "no mount namespace of our own"
embedded_mount "$T/mnt" || fail "mount"
raftfs=$(mount_pid "$T/mnt") || fail "no raftfs"

echo text >mnt/in
mkdir -m 777 for-all
printf 'input: /in\nfiles: /in\nmap: grep " %s " /proc/mounts && touch %s/began; tail -f /dev/null\n' \
    "$T/mnt" "$T/for-all" >mnt/jobs/x.job
wait_for 60 [ -e for-all/began ] || fail "the task does not begin"
unmount "$T/mnt" || fail "unmount"
has_ended() { ! kill -0 "$raftfs"; }
wait_for 10 has_ended || fail "raftfs goes on"
