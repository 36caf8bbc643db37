#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# tar gives each file its date after its text. If raftfs is killed in between, no file has its date but not its text.
. "$(dirname "$0")/lib.sh"
need_fuse
mkdir src
for i in $(seq 150); do seq "$i" $((i + 700)) >"src/$i"; done
touch -d 2001-01-01 src/*
{ echo src && seq -f src/%g 150; } | tar cf files.tar --no-recursion -T - || fail "tar" # not in the order of readdir
is_dead() { ! stat -f mnt; }

found=0
for at in 20 90; do
    say "killed after $at files"
    embedded_mount "$T/mnt" || fail "mount"
    mkdir "mnt/$at"
    tar xf files.tar -C "mnt/$at" 2>/dev/null &
    wait_for 60 [ -s "mnt/$at/src/$at" ] || fail "tar does not get there"
    kill -KILL "$(mount_pid "$T/mnt")" || fail "no raftfs"
    wait $!
    wait_for 30 is_dead || fail "raftfs still serves" # tar may have ended before the kill
    raftfs -o data="$T/store" "$T/mnt" || fail "mount after a killed raftfs"
    for f in "mnt/$at/src"/*; do
        [ "$(stat -c %Y "$f")" = "$(stat -c %Y src/1)" ] || continue
        cmp "$f" "src/${f##*/}" || fail "$f has its date and not its text"
        found=$((found + 1))
    done
    unmount "$T/mnt" || fail "unmount"
done
[ "$found" -gt 50 ] || fail "only $found files had their date"
