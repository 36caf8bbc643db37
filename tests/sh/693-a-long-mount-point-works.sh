#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse cluster/client
# A session's name has 255 bytes and an error message 600, but a mount point may have 4095.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
await_level cluster
half=$(seq -f 'département%03g' -s / 125)
one=$T/$half/1/$half two=$T/$half/2/$half

say "it is mounted and restarted"
cluster_mount "$one" -o writeback && mkdir "$one/d" && echo text >"$one/d/f" || fail "mount"
expect_restart
raftfs --restart "$one" && echo more >>"$one/d/f" || fail "restart"

say "paths that differ only in the middle give different names, which are text"
cluster_mount "$two" && same "$(xargs <"$two/d/f")" "text more" "the file" || fail "the second mount"
ctl session list >list && iconv -f utf-8 -t utf-8 list || fail "session list"
same "$(grep -o '\.\.\.[0-9a-f]*\.\.\..*ment125' list | sort -u | wc -l)" 2 "the names"

say "errors keep their reason"
expect_fail raftfs cluster/client.conf "$one" -- "mounted there already"
expect_fail raftfs cluster/client.conf "$T/$half/3" -- "No such file"
unmount "$one" && unmount "$two" || fail "unmount"

say "a guest and a private store work there"
ctl cert add guest --subtree /d >cert.log && mount_with "$one" -o conf="$T/cluster/guest.conf" && rm "$one/f" || fail "guest"
embedded_mount "$two" && echo text >"$two/f" || fail "private store"
