#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup man
# The recipes of raftfs-tasks(7) copy backups with rclone, here to a local directory, and keep caches out of them.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
follow() { # RECIPE
    recipe raftfs-tasks.7 "$1" | sed "s/^\$ //; s#/backup/\|/root/\|/etc/profile.d/\|/var/tmp/#$T/#g" >recipe && sh -e recipe
}

say "a user gets a private cache, but not one that is a link"
cache() { env -u XDG_CACHE_HOME sh -c '. ./local-cache.sh; echo "${XDG_CACHE_HOME:-}"'; }
follow local-caches || fail "the recipe"
first=$(cache)
same "$(stat -c %a "$first") $(cache)" "700 $T/cache-$(id -u)" "the mode, and the directory at the next login"
rmdir "$first" && ln -s "$T" "$first" || fail "ln"
same "$(cache)" "" "the directory"

command -v rclone >/dev/null || skip "the rest: no rclone"
export RCLONE_CONFIG=/dev/null RCLONE_CONFIG_CLOUD_TYPE=alias RCLONE_CONFIG_CLOUD_REMOTE="$T/bucket" RCLONE_RETRIES=1
cluster_start 1
raftfsctl backup newkey - >backup.key || fail "newkey"

say "only finished backups are copied, night after night"
for night in 1 2 3; do
    ctl put 9:night $night && ctl backup --key backup.key safe >/dev/null || fail "backup"
    echo $night | tee safe/unfinished >safe/verified
    cp backup.key safe/stray.key
    follow rclone-up || fail "night $night"
done
same "$(ls bucket/backups/kv)" "$(find safe -name '*Z.*' -printf '%f\n' | sort)" "the files"

say "a damaged file does not replace its copy, from which the backups come back"
truncate -s -1 safe/*.full
! follow rclone-up 2>said && grep -q immutable said || fail "it was copied: $(cat said)"
follow rclone-down >said && grep -q whole said || fail "fetch: $(cat said)"
