#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl fs/fuse
# An upgrade by hand meets a forgotten guest of 0.6.0. The drain of the last old node fails and names it. After the guest
# has restarted into the last release, the upgrade goes on, and the guest keeps its open file.
. "$(dirname "$0")/lib.sh"
need_fuse
need_release bffc5595
mkdir installed && cp "$release_bin/fs/fuse/raftfs" installed || fail "install"
need_last_release

upgrade_node() { ctl node drain "n$1" && node_end "$1" && node_start_and_meet "$1" && ctl node resume "n$1" && wait_for 60 health; }

PATH=$released
cluster_start 3
await_level cluster
ctl cert add desk --subtree / >/dev/null || fail "cert add"
PATH=$T/installed:$PATH
guest_mount desk && echo before >desk/file || fail "the old guest"
PATH=$present
ctl upgrade hold || fail "hold"
for i in 1 2; do upgrade_node $i || fail "upgrade n$i"; done

say "the drain of the last old node fails"
exec 7>>desk/file
expect_fail ctl node drain n3 -- "must not be stopped"
grep -q "(desk), supports only feature level 9" .out || fail "the guest is not named: $(cat .out)"

say "once the guest runs the last release, it succeeds"
cp --remove-destination "$release_bin/fs/fuse/raftfs" installed && expect_restart && installed/raftfs --restart desk ||
    fail "restart the guest"
upgrade_node 3 7>&- || fail "upgrade n3"
echo after >&7 && exec 7>&- || fail "write"
same "$(xargs <desk/file)" "before after" "the file"
