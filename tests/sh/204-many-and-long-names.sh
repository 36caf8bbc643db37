#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/file
# More files in one directory than stay in its shard (4,096), names of 255 bytes, odd bytes in names.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/many && cd mnt/many || exit 1

n=$(by_tier 5000 10000)
say "$n files"
seq "$n" | xargs touch || fail "touch"
same "$(ls -f | wc -l)" $((n + 2)) "entries with . and .."
same "$(ls -f | sort -u | wc -l)" $((n + 2)) "different entries"
same "$(find . -type f | wc -l)" "$n" "find"
rm 2500 && same "$(ls | wc -l)" $((n - 1)) "after one rm"
ls | xargs rm && rmdir ../many || fail "rm of all"
mkdir "$T/mnt/odd" && cd "$T/mnt/odd" || exit 1

say "long and odd names"
long=$(printf 'n%.0s' $(seq 255))
echo x >"$long" && same "$(cat "$long")" x "name of 255 bytes"
expect_fail touch "${long}n" -- "File name too long"
expect_fail mkdir "${long}n" -- "File name too long"
touch 'a b' "$(printf 'new\nline')" "$(printf '\377\376')" -- '-dash' || fail "odd names"
same "$(find . -type f | tr -cd '\0' | wc -c)" 0 "no NUL"
same "$(ls -A -b | wc -l)" 5 "five names"
cd "$T" && unmount "$T/mnt" || fail "unmount"
