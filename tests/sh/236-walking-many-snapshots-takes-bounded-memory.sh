#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse cluster/kv
# A walk of a million files in snapshots takes no more memory than a third of it.
. "$(dirname "$0")/lib.sh"
need_fuse
printf '6.18\n%s\n' "$(uname -r)" | sort -CV || skip "the kernel evicts inodes on request from Linux 6.18 on"
snapshots=${SNAPSHOTS:-48} dirs=20 files=1000
embedded_mount "$T/mnt" || fail "mount"
pid=$(server_pid "$T/mnt")
megabytes() { awk '$1 == "RssAnon:" { print int($2 / 1024) }' "/proc/$pid/status"; }
walk() { # FIRST LAST
    for i in $(seq "$1" "$2"); do
        same "$(find "mnt/.snap/$i/tree" -type f -size 0 | wc -l)" $((dirs * files)) "files in snapshot $i"
    done
}

for d in $(seq $dirs); do
    mkdir -p "mnt/tree/$d" && seq -f "mnt/tree/$d/%g" $files | xargs -P 4 -n 250 touch || fail "make files"
done
for i in $(seq "$snapshots"); do mkdir "mnt/.snap/$i" || fail "take snapshot $i"; done
walk 1 16
first=$(megabytes)
walk 17 "$snapshots"
last=$(megabytes)
say "$first MiB after 16 snapshots, $last MiB after $snapshots"
[ "$last" -le $((first + 32)) ] || fail "raftfs grows with the walk"
unmount "$T/mnt" || fail "unmount"
