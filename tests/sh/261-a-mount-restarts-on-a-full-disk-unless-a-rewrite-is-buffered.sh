#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/data
# On a full disk the new contents of a file wait in memory until it is closed, so an upgrade is refused until then.
# A takeover itself needs no space.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
tmpfs_mount small 400m
embedded_mount "$T/mnt" -o "data=small/store,log=$T/mnt.log" && await_level small/store || fail "mount"
seq 100000 199999 >mnt/f && seq 200000 299999 >new || fail "write"
rmdir mnt/jobs || fail "rmdir" # each new process tries to make it
is_full() { # the log gives back room that it had reserved
    free=$(df --output=avail -B 1M small | tail -n 1)
    [ "$free" -le 30 ] || fallocate -l $((free - 30))M "small/other$(date +%N)" || fail "fallocate"
    ! mkdir "mnt/$(date +%N)" 2>/dev/null && [ "$(df --output=pcent mnt | tail -n 1 | tr -d ' ')" = 100% ]
}
wait_for 20 is_full || fail "directories are still made"
upgrade mnt

mkfifo go
{ cat new && : >written && cat go; } | dd of=mnt/f bs=64k status=none &
writer=$!
wait_for 20 [ -e written ] || fail "write"
expect_fail raftfs --restart mnt -- "full disk"
: >go
wait $writer || fail "the writer"
upgrade mnt
crash "$T/mnt"
cmp new mnt/f && rm mnt/f || fail "the file"
