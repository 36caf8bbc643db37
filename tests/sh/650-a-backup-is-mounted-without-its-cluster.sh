#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/backup fs/fuse
# raftfs -o backup shows the files of the chosen backup, through clones and shard moves, and lets nobody change them.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"

groups=2
cluster_start 1
await_level cluster
await_shards
cluster_mount m || fail "mount"
back_up() { sync m/d && ctl backup backups >/dev/null && cp -a m/d "as-of-$1" || fail "backup $1"; }
mkdir m/d && fill_tree m/d && setfacl -m u:12:r m/d/hard && setfacl -dm u:12:rx m/d/a || fail "write"
(mkdir m/d/many && cd m/d/many && seq 150 | xargs touch) && mkdir m/jobs/kept || fail "many names"
back_up 1
cp m/d/a/large m/d/clone && cp backups/*.full m/d/nested && echo more >>m/d/hard || fail "clone"
back_up 2
rm m/d/a/large m/d/many/7 && ctl group leave 2 >/dev/null || fail "remove the source, and move shards"
back_up 3
mv m/d/a/b m/d/moved && echo x | dd of=m/d/clone bs=1M seek=1 conv=notrunc status=none || fail "change"
back_up 4
unmount m && node_end 1 || fail "stop"

say "each backup has the files of its time"
n=0
for file in backups/*.full backups/*.part; do
    n=$((n + 1)) name=${file##*/}
    backup_mount old "backups,at=${name%Z.*}" || fail "mount $name"
    same "$(findmnt -no SOURCE old)" "$T/$file" "the source in the mount table"
    same_tree "as-of-$n" old/d "backup $n"
    unmount old || fail "unmount"
done

say "without at= it is the newest one, and other files in the directory do not matter"
echo text | tee backups/verified backups/unfinished >backups/9999.part.settings
backup_mount old backups,rw,suid,dev 2>said || fail "mount"
same "$(cat said)" "" "warnings"
cp -a old/d copy || fail "cp -a"
same_tree as-of-4 copy "a copy"
same "$(ls -A old/jobs)" kept "/jobs"
[ ! -e old/.snap ] && [ ! -e old/.raftfs ] || fail "it has the hidden directories of a cluster"
[ "$(df --output=used old | tail -n 1)" -gt 3000 ] || fail "df: $(df old)"

say "it is read-only, and locks are local"
same "$(findmnt -no VFS-OPTIONS old | cut -d, -f1-3)" ro,nosuid,nodev "the flags"
expect_fail touch old/new -- "Read-only file system"
flock old/d/hard flock -n -E 7 old/d/hard true
same $? 7 "the status of a second flock"
if [ "$(id -u)" = 0 ]; then
    expect_fail setpriv --reuid 12 cat old/d/a/numbers -- "Permission denied"
    mount -i --options-mode ignore -o remount,rw old || fail "remount"
    for change in "touch old/new" "rm old/d/hard" "chmod 0 old/d" "truncate -s 0 old/d/hard" "mv old/d old/e"; do
        expect_fail sh -c "$change" -- "Read-only file system"
    done
fi
unmount old || fail "unmount"

say "wrong options mount nothing"
export XDG_DATA_HOME="$T/default"
expect_fail backup_mount old "" -- "backup= is empty"
expect_fail backup_mount old backups,at= -- "at= is empty"
expect_fail backup_mount old backups,at=1999 -- "no complete backup that begins with 1999"
expect_fail backup_mount old nowhere -- "No such file"
expect_fail backup_mount old "$file" -- "give its directory"
expect_fail backup_mount backups backups -- "under the mount point"
expect_fail raftfs -o "data=$T/store,at=2026" old -- "give backup=DIR"
for option in conf=cluster/client.conf data=store writeback snapdir=x; do
    expect_fail backup_mount old "backups,$option" -- "cannot be combined"
done
rm backups/*.full
expect_fail backup_mount old backups -- "builds on a backup that is missing"
