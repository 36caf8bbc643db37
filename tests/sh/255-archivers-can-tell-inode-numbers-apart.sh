#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Archivers find hard links by inode number, which they keep in 32 bits, a double or a signed integer.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
await_level cluster
ctl cert add visitor --subtree / >/dev/null || fail "cert add"
cluster_mount plain && cluster_mount eager -o writeback && guest_mount visitor || fail "mount"

fill() { mkdir "$1" && (cd "$1" && seq "$2" | xargs touch) || fail "fill $1"; }
# Prints how many files are below DIR, and the types that confuse two of them.
confusing_types() {
    find "$1" -type f -printf '%i\n' | python3 -c '
import sys
numbers = [int(line) for line in sys.stdin]
print(len(numbers), end=" files:")
types = {"uint32": lambda n: n % 2**32, "double": float, "int64": lambda n: min(n, 2**63 - 1)}
print("", *(name for name, keep in types.items() if len(set(map(keep, numbers))) < len(numbers)))'
}

say "files of several mounts, more than each reserves at first"
mkdir plain/tree
fill plain/tree/plain 600
fill eager/tree/eager 4600
fill visitor/tree/visitor 600
for i in 1 2 3 4 5; do
    unmount plain && cluster_mount plain || fail "mount again"
    fill "plain/tree/again-$i" 3
done
same "$(confusing_types plain/tree)" "5815 files:" "types that confuse live files"
same "$(confusing_types visitor/tree)" "5815 files:" "types that confuse files on a guest"

say "and in a snapshot"
mkdir plain/.snap/s || fail "a snapshot"
same "$(confusing_types plain/tree/.snap/s)" "5815 files:" "types that confuse files in a snapshot"
