#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# During a walk the kernel keeps attributes and the names of directories early. Another mount's change shows at once.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
mkdir -p a/tree/dir && (cd a/tree/dir && seq 80 | xargs touch) || fail "make the tree"

after_a_walk() { # PYTHON
    cluster_mount "$T/b" || fail "mount b"
    python3 -c "
import os
for i in range(1, 80):
    os.stat(f'b/tree/dir/{i}')
$1" || fail "the change does not show"
    unmount "$T/b" || fail "unmount"
}

say "a new mode shows through a descriptor, which needs no lookup"
after_a_walk "
f = os.open('b/tree/dir/80', os.O_PATH)
os.fstat(f)
os.chmod('a/tree/dir/80', 0o741)
assert os.fstat(f).st_mode & 0o777 == 0o741"

say "a directory that was moved is gone from its old place"
after_a_walk "
os.rename('a/tree/dir', 'a/tree/moved')
assert not os.path.exists('b/tree/dir/1')"
unmount "$T/a" || fail "unmount"
