#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: quick. Folders: cluster/backup
# A flipped byte in a backup: prune keeps the intact one, the next backup says so and is a full one, and restore
# --skip-damaged gives back the rest and names the files that it has not.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
cluster_mount m || fail "mount"
for dir in a b c d e f; do
    mkdir m/$dir && head -c 900000 /dev/urandom >m/$dir/large && echo $dir >"m/$dir/a small one" || fail "write"
done
(cd m && find . -path ./jobs -prune -o -type f -exec md5sum {} +) >sums
damage() { printf 'other bytes' | dd of="$1" bs=1 seek="$2" conv=notrunc 2>/dev/null; }
newest() { raftfsctl backup list --json "$1" | jq -r "\"$1/\" + .[-1].name"; }
count() { raftfsctl backup list "$1" | wc -l; }

say "the directory is made, and a forgotten one is not taken for its name"
ctl backup --rate 50000000 new/b/ >/dev/null || fail "backup"
expect_fail ctl backup --rate 0K new/b -- "expected bytes per second"
same "$(stat -c %a new/b)" 700 "its mode"
expect_fail ctl backup verify -- "is missing: raftfsctl backup verify DIR"
same "$(raftfsctl backup verify new/b | wc -l)" 1 "lines for one backup"
intact=$(newest new/b)

say "prune removes nothing while what would stay is damaged"
ctl backup --full new/b >/dev/null || fail "backup"
damaged=$(newest new/b)
ctl put 9:key value && ctl backup new/b >/dev/null || fail "backup"
part=$(newest new/b)
damage "$damaged" 2500000
expect_fail raftfsctl backup prune --keep 1 new/b -- "$damaged is damaged"
same "$(count new/b)" 3 "backups after the refusal"
expect_fail raftfsctl backup verify new/b -- "${part##*/} cannot be restored"
mkdir headless && cp new/b/*.* headless && damage "headless/${damaged##*/}" 30
expect_fail raftfsctl backup prune --keep 1 headless -- "headless/${damaged##*/} is damaged"
same "$(count headless 2>/dev/null)" 2 "backups beside one that cannot be opened"

say "nothing builds on it without a word"
expect_fail ctl backup --since "$damaged" - -- "$damaged is damaged"
expect_fail ctl backup --since "$part" - -- "$damaged is damaged"
cp -r new/b trusted && cp -r new/b to-restore
ctl backup --trust-base --json trusted | jq -e .since >/dev/null || fail "--trust-base"
expect_fail ctl backup new/b -- "$damaged is damaged"
raftfsctl backup verify "$(newest new/b)" | grep -qv "builds on" || fail "no full backup was made instead"
ctl backup new/b >/dev/null || fail "the next one fails, too"
raftfsctl backup prune --keep 1 new/b >/dev/null && [ ! -e "$intact" ] || fail "prune"
raftfsctl backup verify new/b >/dev/null || fail "what is left is damaged"

say "a restore goes on past the damage if it is told to"
unmount m || fail "unmount"
node_end 1
mv cluster old
cluster_start 1
expect_fail ctl restore "to-restore/${part##*/}" -- "with --at"
expect_fail ctl restore to-restore -- "--skip-damaged"
expect_fail ctl restore --skip-damaged to-restore -- "can be mounted"
cp .out listed
cluster_mount m || fail "mount"
lost=0
while read -r sum file; do
    path=${file#.}
    [ "$(md5sum 2>/dev/null <"m$path")" = "$sum  -" ] 2>/dev/null && continue
    lost=$((lost + 1))
    grep -Eq "^(missing|damaged)	$path	|^incomplete	(/|${path%/*})	" listed || fail "$path is not in: $(cat listed)"
done <sums
[ $lost -gt 0 ] && [ $lost -lt "$(wc -l <sums)" ] || fail "$lost files are lost"
same "$(ctl get 9:key)" value "a key of the backup on top"
find m -mindepth 1 -maxdepth 1 ! -name jobs -exec rm -r {} + || fail "the tree cannot be removed"
