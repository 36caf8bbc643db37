#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# tree.sh - a tree of many files on raftfs and on other filesystems, one after the other. Prints, asserts nothing.
#
#   sh tests/bench/tree.sh [FILES [SYSTEM...]]      default: 1000000 raftfs ext4 moosefs
#
# raftfs is a private store of one node. ext4 is made in an image, so that it can be started. MooseFS is that of
# fs_systems.sh, but all on one machine. These two need root. Compare within one run only.
#
# A tenth of the files is in one directory, the others are in directories of 1,000. They are empty. Eight programs
# make them at a time. `find -size` looks at each file, `find` at names alone. "start" is from the command to the
# first answer. The memory of ext4 is what the kernel keeps of its inodes and names, and would give back.
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$top/tests/bench/fs_systems.sh"
files=${1:-1000000}
[ $# -eq 0 ] || shift
systems=${*:-raftfs ext4 moosefs}
writers=8

fill() { # FIRST COUNT: makes so many files here
    i=$1
    end=$(($1 + $2))
    while [ "$i" -lt "$end" ]; do
        : >"file-$i" || exit
        i=$((i + 1))
    done
}
write() { # WRITER
    cd "$place/many" && fill $(($1 * files / 10 / writers)) $((files / 10 / writers)) || exit
    d=$1
    while [ "$d" -lt $((files * 9 / 10000)) ]; do
        mkdir "$place/$d" && cd "$place/$d" && fill 0 1000 || exit
        d=$((d + writers))
    done
}
make_all() {
    mkdir "$place/many" || return
    pids=
    for w in $(seq 0 $((writers - 1))); do
        write "$w" &
        pids="$pids $!"
    done
    for pid in $pids; do wait "$pid" || return; done
}
took() { # WHAT COMMAND...
    what=$1
    shift
    begin=$(now)
    "$@" >/dev/null || fail "$what in $place"
    since "$begin" | awk -v what="$what" '{ printf "%-24s %8.2f s\n", what, $1 }'
}
memory() { # PID...
    for pid; do
        awk '/^Name/ { name = $2 } /VmRSS/ { printf "%-24s %8.0f MB\n", "memory of " name, $2 / 1024 }' "/proc/$pid/status"
    done
}
disk() { du -smx "$1" | awk '{ printf "%-24s %8d MB\n", "disk", $1 }'; }

# Each system can be made, stopped, started and ended, and tells its memory and its disk. It is mounted on $at.
raftfs_make() { at=$T/mnt && raftfs_start; }
raftfs_start() { embedded_mount "$at" || fail "mount"; }
raftfs_stop() { unmount "$at"; }
raftfs_end() { raftfs_stop; }
# shellcheck disable=SC2046
raftfs_memory() { memory $({ pgrep -f "$T/store" && server_pid "$at"; } | sort -u); }
raftfs_disk() { disk store; }

slabs() { awk '/^SReclaimable/ { print $2 }' /proc/meminfo; }
ext4_make() {
    at=$T/ext4 tmpfs="$tmpfs $T/ext4" # which lib.sh unmounts
    mkdir "$at" && mkfs.ext4 -q -N $((files + files / 10)) ext4.img 8G >/dev/null && ext4_start
}
ext4_start() { slabs_before=$(slabs) && mount -o loop ext4.img "$at"; }
ext4_stop() { umount "$at"; }
ext4_end() { ext4_stop; }
ext4_memory() { printf '%-24s %8d MB\n' "memory of the kernel" $((($(slabs) - slabs_before) / 1024)); }
# An inode has 256 bytes, which df(1) does not count.
ext4_disk() { df -k --output=used,iused "$at" | awk 'END { printf "%-24s %8d MB\n", "disk", ($1 + $2 / 4) / 1024 }'; }

# One namespace stands for all machines, so that no packet passes through slowlan.
machine() { echo "rf$$"; }
moosefs_make() {
    at=$T/mnt namespaces=$(machine)
    ip netns add "$namespaces" && on 1 ip link set lo up && on 1 ip address add "$subnet.1/32" dev lo &&
        system_start moosefs
}
moosefs_master() { on 1 mfsmaster -c "$master/conf" "$1" >>moosefs.log 2>&1; }
moosefs_start() { moosefs_master start && moosefs_mount >>moosefs.log 2>&1; }
moosefs_stop() { umount "$at" && moosefs_master stop; }
moosefs_end() { umount "$at" && servers_stop && ip netns del "$namespaces"; }
# shellcheck disable=SC2046
moosefs_memory() { memory $(processes 1); }
moosefs_disk() { disk "$data"; }

start() { "${system}_start" && ls "$place"; }

for system in $systems; do
    echo "== $system"
    "${system}_make" || fail "cannot make $system"
    place=$at/tree
    mkdir "$place" || fail "mkdir"
    took "make $files files" make_all
    "${system}_memory"
    "${system}_disk"
    took "ls -l of $((files / 10))" ls -l "$place/many"
    took "ls -l again" ls -l "$place/many"
    took "find" find "$place" -type f
    took "find -size" find "$place" -size +0
    took "stop" "${system}_stop"
    took "start" start
    took "find -size, after that" find "$place" -size +0
    "${system}_memory"
    took "rm -r" rm -r "$place"
    "${system}_end" || fail "$system does not end"
done
