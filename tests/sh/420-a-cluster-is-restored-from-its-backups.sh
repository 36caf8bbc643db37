#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/backup
# raftfsctl backup of a cluster whose files are being written; the changes since; a flipped byte is found;
# restore into a cluster of another size, where all is as it was and no old lock holds.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v setfattr >/dev/null || skip "no setfattr"
groups=3
cluster_start 1
cluster_mount m || fail "mount"

tree() { # what a user sees of all files; without the directories that change
    (cd "$1" && rm -f ../names && find . ! -path './jobs*' ! -path './steps*' >../names &&
        while read -r f; do
            stat -c '%n %F %a %U %G %s %h %y %N' "$f" && getfattr -h -d "$f"
            [ ! -f "$f" ] || md5sum "$f"
        done <../names | sort)
}
say "files of all kinds"
mkdir -p m/d/deep m/steps backups && echo one >m/d/one && ln m/d/one m/d/deep/two && ln -s ../one m/d/deep/link
chmod 2750 m/d && chmod 604 m/d/one && touch -d '2001-02-03 04:05:06.789' m/d/one
setfattr -n user.colour -v blue m/d/one
head -c 3000000 /dev/urandom >m/large
echo end | dd of=m/sparse bs=1M seek=40 2>/dev/null
echo gone >m/gone
i=0
while [ ! -e stop ]; do i=$((i + 1)) && mkdir "m/steps/$i" || break; done &
writer=$!
wait_for 10 [ -e m/steps/20 ] || fail "no writer"

say "a backup while files are written"
ctl backup backups || fail "backup"

say "what changed since"
rm m/gone && echo more >>m/d/one && mv m/d/deep/link m/d && mkfifo m/pipe
flock -F m/large sleep 60 & # this is no wait
holder=$!
kill_at_end "$holder"
is_locked() { ! flock -n m/large true; }
wait_for 10 is_locked || fail "no lock"
ctl backup --json backups >made || fail "backup of the changes"
touch stop
wait $writer || fail "the writer"
jq -e '.since != null and .bytes < 1000000' made >/dev/null || { cat made; fail "it is no smaller"; }
tree m >before
same "$(raftfsctl backup list backups | grep -c 'since \|all$')" 2 "backups in the list"
raftfsctl backup verify backups || fail "verify"

say "a flipped byte is found, and a missing end"
cp -r backups bad
file=$(ls bad/*.full)
head -c 100000 "$file" >half.full
expect_fail ctl backup --since half.full - -- "half.full is truncated"
printf '\377\377' | dd of="$file" bs=1 seek=1500000 conv=notrunc 2>/dev/null
part=$(ls bad/*.part)
printf '\377\377' | dd of="$part" bs=1 seek=$(($(stat -c %s "$part") - 200)) conv=notrunc 2>/dev/null
expect_fail raftfsctl backup verify bad -- "$file is damaged: a wrong checksum"
grep -q "$part is damaged" .err || { cat .err; fail "it names the first damage only"; }
rm "$file"
expect_fail ctl restore bad -- "raftfsctl backup list"

say "a new cluster of another size"
expect_fail ctl restore backups -- "holds files"
kill "$holder" && wait "$holder"
unmount m || fail "unmount"
node_end 1
mv cluster old
groups=5
cluster_start 3
ctl restore backups || fail "restore"
cluster_mount m || fail "mount"
tree m >after
cmp before after || { diff before after | head; fail "the trees differ"; }
flock -n m/large true || fail "an old lock holds"

last=$(ls m/steps | wc -l)
[ "$last" -ge 20 ] && [ -e "m/steps/$last" ] || fail "of what was made one after the other, some is missing"
