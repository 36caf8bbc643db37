#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup fs/fuse
# The script of raftfs-tasks(7) copies the newest backup to a standby, and its guard keeps it from destroying one.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"
. "$top/tests/lib/recipe.sh"
[ "$(id -u)" = 0 ] || skip "run as root, as the recipe does"

recipe raftfs-tasks.7 second-site | sed "s|/mnt/|$T/|g; s|/backup/kv|$T/backups,log=$T/backup-mounts.log|" >mirror.sh
mkdir old standby && mounts="$mounts $T/old"
mirror_gives() { # STATUS WHEN
    setsid -w sh mirror.sh >mirror.log 2>&1
    same $? "$1" "the status $2"
    ! is_mounted "$T/old" || fail "the backup stays mounted $2"
}

new_store_mount first || fail "mount"
await_level store
fill_tree m && setfacl -m u:12:r m/hard && chown 12:34 m/a/none && echo kv >m/.mirror || fail "write"
back_up_store >/dev/null

say "nothing is copied while the standby is not mounted"
mirror_gives 2 "without the standby"
same "$(ls -A standby)" "" "the mount point"

say "the standby follows the backups"
mount_with standby -o data="$T/second" && await_level second && cp m/.mirror standby || fail "the standby"
mirror_gives 0 "of the first run"
same_tree m standby "after the first run"
second=$(stat -c %Y m/hard)
echo TEXT >m/hard && touch -d "@$second.000000001" m/hard && rm m/a/numbers m/a/sparse && mv m/a/b m/b || fail "change"
file=backups/$(back_up_store)
mirror_gives 0 "of the second run"
same_tree m standby "after the second run"

say "the standby does not go back in time if the newest backup is truncated or gone"
cp "$file" whole && truncate -s -100 "$file" || fail "truncate"
mirror_gives 1 "with a truncated backup"
grep -q "mounting .*full" mirror.log || fail "the older backup is not named"
rm "$file"
mirror_gives 1 "without the newest backup"
same_tree m standby "after both"
mv whole "$file"
mirror_gives 0 "with the same backup again"

say "a run that is stopped leaves no mount that would fail all later ones"
mkdir stopping && printf '#!/bin/sh\nkill -TERM 0\n' >stopping/rsync && chmod +x stopping/rsync || fail "write"
(PATH=$T/stopping:$PATH && mirror_gives 1 "after a signal") || exit

say "a file that the backup cannot give keeps its old contents"
cp m/a/large before && head -c 6000000 /dev/urandom >m/a/large || fail "overwrite"
file=backups/$(back_up_store)
flip_byte "$file" 3000000
mirror_gives 23 "with damage"
grep -q "raftfsctl backup verify" backup-mounts.log || fail "the log has no advice"
cmp before standby/a/large || fail "the old contents are gone"
flip_byte "$file" 3000000

say "a run after the takeover keeps the work that was done there"
rm standby/.mirror && echo work >standby/new || fail "take over"
mirror_gives 2 "after the takeover"
[ -e standby/new ] || fail "the new file is gone"

say "the backup of a new, empty cluster does not empty the standby"
cp m/.mirror standby && unmount m || fail "lose the first site"
new_store_mount empty || fail "mount"
await_level store
back_up_store >/dev/null
mirror_gives 2 "with another cluster's backup"
grep -q "several clusters" mirror.log || fail "the mount does not warn"
expect_fail raftfs backups old -- "-o backup=backups"
[ -e standby/hard ] || fail "the files are gone"

say "nor does a backup that cannot be mounted"
rm -r backups
mirror_gives 1 "without backups"
[ -e standby/hard ] && unmount m && unmount standby || fail "the files are gone"
