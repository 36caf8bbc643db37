#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# SIGKILL of raftfs, then of its raftfsd: the next mount on the same place works at once.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
echo kept >mnt/f || fail "write"

say "raftfs killed, and the kernel still shows what it was told"
wait_for 20 is_kept mnt || fail "the kernel keeps no attributes"
kill -KILL "$(mount_pid "$T/mnt")" || fail "no raftfs"
dead() { ! getfattr mnt >/dev/null 2>&1; } # the kernel has to ask raftfs for these
wait_for 10 dead || fail "the mount still answers"
raftfs -o data="$T/store" "$T/mnt" || fail "mount after a killed raftfs"
same "$(cat mnt/f)" kept "content"

say "raftfsd killed too"
kill -KILL "$(mount_pid "$T/mnt")" "$(pgrep -f -- "raftfsd -c $T/store")" || fail "no processes"
wait_for 10 dead || fail "the mount still answers"
embedded_mount "$T/mnt" || fail "mount after everything was killed"
same "$(cat mnt/f)" kept "content"
unmount "$T/mnt" || fail "unmount"

say "killed with write delegations: the next mount ends its session, so that nothing waits for them"
embedded_mount "$T/mnt" -o writeback && mkdir mnt/d && touch $(seq -f mnt/d/%g 20) && sync mnt || fail "files"
kill -KILL "$(mount_pid "$T/mnt")" || fail "no raftfs"
wait_for 10 dead || fail "the mount still answers"
embedded_mount "$T/mnt" || fail "mount"
alone() { [ "$(grep -c "$T/mnt$" mnt/.raftfs/sessions)" = 1 ]; }
wait_for 10 alone || fail "sessions: $(cat mnt/.raftfs/sessions)"
same "$(ls mnt/d | wc -l)" 20 "files"
unmount "$T/mnt" || fail "unmount"
