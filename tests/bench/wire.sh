#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# wire.sh - one mount writes a large file and reads it back, on links that are slower than the machines. Shows how much
# of its link it gets, and how long small files wait in the same mount meanwhile. Asserts only the data. Needs root.
#
#   sh tests/bench/wire.sh
#   CLIENT=1 sh tests/bench/wire.sh                               the mount is on a server
#   MBIT=20 FILE_MB=24 SYSTEMS=raftfs sh tests/bench/wire.sh
#
# FILE_MB is the size of the file, 256 by default. full_links.sh lists the other variables.
# shellcheck source=full_links.sh
. "$(dirname "$0")/full_links.sh"
file_mb=${FILE_MB:-256}
head -c "${file_mb}M" /dev/urandom >large

on_new_mount() {
    system_remount || fail "$system: no new mount"
    "$@"
}
measure() {
    on_new_mount beside save alone sleep 2
    on_new_mount beside load alone sleep 2
    on_new_mount beside save 'beside it' transfer write "$file_mb" dd if=large of="$at/large" bs=1M conv=fsync status=none
    on_new_mount beside load 'beside it' transfer read "$file_mb" cmp large "$at/large"
}
compare measure
