#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data fs/tree fs/core
# tar and cp -a need no commits for times, owners and modes. On three nodes a new directory stays in its parent's group,
# and needs no read; on more, directories are spread, even by a mount whose configuration names only three.
. "$(dirname "$0")/lib.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to give files away"
command -v getfattr >/dev/null || skip "no getfattr"
unset RAFTFS_WRITEBACK RAFTFS_GUESTS
count() { getfattr -n raftfs.requests --only-values a | sed "s/.*$1=\([0-9]*\).*/\1/"; }
# A lease can lapse on a busy machine, which costs requests. So each try gets a new directory, as $d.
costs() { # reads|writes LIMIT COMMAND
    d=$(mktemp -d a/XXXXXX) && before=$(count "$1") && eval "$3" || fail "$3"
    [ $(($(count "$1") - before)) -le "$2" ]
}
listing() (cd "$1" && stat -c '%n %a %u %g %s %y' -- * && cat -- * | cksum)
fill() { for i in $(seq 60); do mkdir "$d/$i" && echo "$i" >"$d/$i/f" || return; done; }
groups_of_subdirectories() {
    shards=$(stat -c %i "$d"/* | while read -r ino; do echo $((ino >> 53)); done | paste -sd ,)
    ctl config --json | jq "[.owners[$shards]] | unique | length"
}

mkdir src && for i in $(seq 40); do seq "$i" >"src/$i"; done
chown 5:6 src/* && touch -d @1700000000 src/* && tar -cf files.tar -C src . || fail "make the files"
cluster_start 3
await_shards
cluster_mount "$T/a" && cluster_mount "$T/b" || fail "mount"
# shellcheck disable=SC2016
for command in 'tar -xf files.tar -C $d' 'cp -a src/. $d'; do
    say "$command"
    wait_for 3 costs writes 90 "$command" || fail "40 files take over 90 commits"
    same "$(listing "b/${d#a/}")" "$(listing src)" "the files on another mount"
done

say "directories on three nodes"
wait_for 3 costs reads 15 fill || fail "60 directories take over 15 reads"
same "$(groups_of_subdirectories)" 1 "their groups"
unmount "$T/a" && unmount "$T/b" || fail "unmount"

say "on four"
cp cluster/client.conf cluster/three.conf
node_come 4 add "n4=127.0.0.1:$(free_port)"
mount_with "$T/a" -o conf="$T/cluster/three.conf" || fail "mount"
d=$(mktemp -d a/XXXXXX) && fill || fail "mkdir"
[ "$(groups_of_subdirectories)" -ge 3 ] || fail "they are in $(groups_of_subdirectories) groups"
unmount "$T/a" || fail "unmount"
