#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse cluster/kv
# With the commands of raftfs-snapshots(7), the second backup reads only what changed, and restores into the filesystem.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
need_fuse
for tool in restic borg; do command -v $tool >/dev/null || skip "no $tool"; done
embedded_mount "$T/mnt" || fail "mount"
await_level store
export RESTIC_REPOSITORY="$T/restic" RESTIC_PASSWORD=test RESTIC_CACHE_DIR="$T/cache"
export BORG_REPO="$T/borg" BORG_BASE_DIR="$T/cache" LC_ALL=C.UTF-8
restic -q init && borg init -e none 2>borg-init.log || fail "make the repositories"
follow() { recipe raftfs-snapshots.7 "$1" >script && sh -e script >"$1.log" 2>&1 || fail "$1"; }

mkdir -p mnt/home/sub && seq 2000 | split -l 100 - mnt/home/sub/ && ln mnt/home/sub/ab mnt/home/link &&
    ln -s sub mnt/home/symlink && echo first >mnt/home/changes || fail "make files" # borg always reads the newest again
for night in first second; do
    say "the $night night"
    follow restic-backup
    follow borg-backup
    [ $night = second ] || { echo more >>mnt/home/changes && echo new >mnt/home/new; } || fail "change"
done
same "$(awk '/^Files:/ { print $2, $4 }' restic-backup.log)" "1 1" "the new and changed files of restic"
same "$(sed -n 's/^[AM] //p' borg-backup.log | sort | xargs)" "changes new" "the files that borg has read"
same "$(ls mnt/.snap)" "" "the snapshots that are left"

for tool in restic borg; do
    say "$tool restores"
    follow $tool-restore
    diff -r --no-dereference mnt/home mnt/restored || fail "what $tool has restored"
    same "$(stat -c %h mnt/restored/link)" 2 "the links of a file"
    rm -r mnt/restored || fail "rm"
done
unmount "$T/mnt" || fail "unmount"
