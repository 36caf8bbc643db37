#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest
# A fixed script of raw requests gets the replies in data/replies. RAFTFS_RECORD=1 writes those files again.
. "$(dirname "$0")/lib.sh"
command -v python3 >/dev/null || skip "no python3"
[ "$(id -u)" = 0 ] || skip "run as root, whose capabilities the replies depend on"
cluster_start 1
await_level cluster
ctl cert add guest --subtree / --privileged >/dev/null || fail "add"
for kind in ordinary guest; do
    conf=cluster/client.conf recorded=$top/tests/data/replies/$kind
    [ $kind = ordinary ] || conf=cluster/guest.conf
    python3 "$top/tests/lib/raw_requests.py" "$bin/fs/fuse/raftfs" "$T/$conf" $kind >$kind 2>$kind.log ||
        fail "the script stops on the $kind mount after: $(tail -n 3 $kind)"
    [ -z "${RAFTFS_RECORD:-}" ] || cp $kind "$recorded"
    diff -u "$recorded" $kind || fail "the $kind mount replies differently"
done
