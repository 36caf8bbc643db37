#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: tests
# The demo ends well with the real programs. With a raftfs that mounts nothing it does not go on with the local disk.
. "$(dirname "$0")/lib.sh"
need_fuse
demo() { RAFTFS_BIN=$1 TMPDIR=$T sh "$top/tests/demo.sh" >demo.log 2>&1; }

say "the real programs"
demo "$bin" || fail "the demo"
grep -q '^identical: [1-9]' demo.log || fail "no words were compared"

mkdir -p broken/fs/fuse
ln -s "$bin/raftfsd" "$bin/cluster" "$bin/mr" broken
for status in 1 0; do
    say "a raftfs that only exits with $status"
    printf '#!/bin/sh\nexit %s\n' $status >broken/fs/fuse/raftfs
    chmod +x broken/fs/fuse/raftfs
    demo "$T/broken" && fail "the demo passed"
    grep -q '^== mounted' demo.log || fail "it did not get as far as the mount"
    ! grep -q 'cp -r books' demo.log || fail "it went on after the mount"
done
