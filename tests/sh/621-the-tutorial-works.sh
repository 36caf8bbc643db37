#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man
# The commands of raftfs-tutorial(7) work on three machines with disks of the size that it asks for,
# and print what it shows.
. "$(dirname "$0")/lib.sh"
words=$(mandoc -T ascii "$top/man/raftfs-tutorial.7" | wc -w)
[ "$words" -lt 1500 ] || fail "$words words are too many for the first hour; move some to raftfs-tasks(7)"
disk=$(sed -n 's/^At least \([0-9]*\) \([MG]\)iB free in$/\1\2/p' "$top/man/raftfs-tutorial.7")
[ -n "$disk" ] || fail "the tutorial names no size of disk"
RAFTFS_DISK=$disk RAFTFS_BIN=$bin sh "$top/tests/manual.sh" "$top/man/raftfs-tutorial.7"
