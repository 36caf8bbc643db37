#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/prefetch fs/fuse
# A new mount archives a tree with fewer requests than it has files, and the kernel keeps attributes from the first
# stat. Neither hides a change by another mount.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v getfattr >/dev/null || skip "no getfattr"
files=240
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
for d in 1 2 3 4; do
    mkdir -p a/tree/$d || fail "mkdir"
    for f in $(seq $((files / 4))); do echo old >"a/tree/$d/$f"; done
done

counter() { getfattr -n "raftfs.$1" --only-values b | grep -o '[0-9]\+' | head -n 1; }
# A busy machine can lose its leases for a moment, so the callers try again.
is_cheap() { # COUNTER LIMIT COMMAND...
    which=$1 limit=$2
    shift 2
    unmount "$T/b" && cluster_mount "$T/b" || fail "mount b again"
    before=$(counter "$which")
    "$@" >/dev/null || fail "$*"
    [ $(($(counter "$which") - before)) -le "$limit" ]
}

say "du asks raftfs about twice for each file"
wait_for 60 is_cheap asked $((files * 5 / 2)) du -s b/tree || fail "the kernel asks too often"

say "tar needs few reads"
wait_for 60 is_cheap requests $files tar --xattrs -cf tree.tar b/tree || fail "too many reads"

say "a snapshot has the same"
mkdir a/.snap/s && diff -r b/.snap/s/tree a/tree || fail "the snapshot differs"

say "changes show at once"
unmount "$T/b" && cluster_mount "$T/b" || fail "mount b again"
tar --xattrs -cf tree.tar b/tree/*/?? || fail "tar"
for d in 1 2 3 4; do
    printf new 1<>a/tree/$d/1
    same "$(cat b/tree/$d/1)" new "the contents"
    setfattr -n user.k -v v a/tree/$d/2
    same "$(getfattr -n user.k --only-values b/tree/$d/2)" v "the attribute"
    exec 3<b/tree/$d/3
    chmod 741 a/tree/$d/3
    same "$(stat -L -c %a /proc/self/fd/3)" 741 "the mode"
done
exec 3<&-
unmount "$T/a" && unmount "$T/b" || fail "unmount"
