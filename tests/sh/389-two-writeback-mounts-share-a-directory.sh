#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# Two write-back mounts create files in one directory. None is lost, each name is won once, and the directory does not
# bounce between them. The long form prints the rate beside that of two ordinary mounts.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=2
cluster_start 1
cat >creates.py <<'PY'
"""Creates files of its own in a directory, and competes for as many others. Prints how many of those it has won."""
import os, sys

directory, me, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
won = 0
for n in range(count):
    os.mknod(f"{directory}/{me}{n}")
    try:
        os.mknod(f"{directory}/either{n}")
        won += 1
    except FileExistsError:
        pass
print(won)
PY
count=$(by_tier 300 5000)
share() { # DIRECTORY
    mkdir "a/$1" || fail "mkdir"
    began=$(date +%s%N)
    "$python" creates.py "a/$1" a "$count" >a.won &
    "$python" creates.py "b/$1" b "$count" >b.won && wait $! || fail "creates"
    say "$1: $((count * 4000000000 / ($(date +%s%N) - began))) calls a second"
    same $(($(cat a.won) + $(cat b.won))) "$count" "names that were won"
    same "$(ls "a/$1" | wc -l) $(ls "b/$1" | wc -l)" "$((3 * count)) $((3 * count))" "files on a and b"
}

writeback_mount a && writeback_mount b || fail "mount"
share writeback
recalls=$(($(writeback_stat a recalls) + $(writeback_stat b recalls)))
[ "$recalls" -lt $((count / 10)) ] || fail "$recalls recalls"

say "creates, links, renames and removals of the same names"
mkdir a/crowd && "$bin/tests/fresh/crowd" a/crowd b/crowd "$(by_tier 200 3000)" >said || fail "$(cat said)"
names() { find "$1/crowd" -printf '%P %i %n\n' | sort; }
same "$(names b)" "$(names a)" "the names, as b and a see them"
unmount "$T/a" && unmount "$T/b" || fail "unmount"

if [ "$(by_tier short long)" = long ]; then
    cluster_mount "$T/a" && cluster_mount "$T/b" || fail "mount"
    share ordinary
    unmount "$T/a" && unmount "$T/b" || fail "unmount"
fi
