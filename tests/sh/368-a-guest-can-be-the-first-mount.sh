#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# A guest that may change all files can be the first mount of a new cluster. Any other guest is told what is missing.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
ctl cert add part --subtree /part >/dev/null && ctl cert add ann --subtree / --uid 1234 >/dev/null || fail "add"

say "a guest of one directory waits, and says for what"
mounts="$mounts $T/part"
guest_mount part 2>part.err &
part=$!
wait_for 10 grep -q "no files yet" part.err || { cat part.err; fail "it does not say that the cluster is empty"; }

say "a guest of all files mounts, and owns the root"
guest_mount ann || fail "mount"
echo text >ann/f || fail "write"
wait $part && fail "a directory that does not exist was mounted"
grep -q "not from a mount point.*create that directory" part.err || { cat part.err; fail "the first guest is not told what to do"; }

say "a client finds these files"
cluster_mount "$T/kv" || fail "mount"
same "$(stat -c %u kv) $(cat kv/f)" "1234 text" "the owner of the root, and the file"
