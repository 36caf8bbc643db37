#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# A directory that is open or current somewhere and is removed, here or by another mount, is empty and has
# no links until the last one leaves it.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"

for by in a b; do
    say "removed by mount $by, current and open in mount a"
    mkdir a/d && cd a/d || fail "mkdir"
    exec 3<.
    rmdir "$T/$by/d" || fail "rmdir"
    same "$(stat -c '%F %h' .)" "directory 0" "the current directory"
    same "$(stat -L -c '%F %h' /proc/self/fd/3)" "directory 0" "the open one"
    same "$(ls -A . && ls -A /proc/self/fd/3/)" "" "what is in it"
    chmod 700 . && same "$(stat -c %a .)" 700 "its mode"
    expect_fail mkdir sub -- "No such file"
    exec 3<&-
    cd "$T" || fail "cd"
    [ ! -e a/d ] || fail "it has a name"
done
unmount "$T/a" && unmount "$T/b" || fail "unmount"
