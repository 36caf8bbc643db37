#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# Two mounts create, link, rename and remove the same names of one directory: each operation that
# succeeded took effect, and both see the same names afterwards.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
mkdir a/d || fail "mkdir"
"$bin/tests/fresh/crowd" a/d b/d 500 >said || fail "$(cat said)"
names() { (cd "$1/d" && stat -c '%n %i %h' -- *); }
same "$(names b)" "$(names a)" "the names, as b and a see them"
same "$(stat -c '%i %h' a/d/* | sort | uniq -c | awk '$1 != $3')" "" "files with more or fewer names than links"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
