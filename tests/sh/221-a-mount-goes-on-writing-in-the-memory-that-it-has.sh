#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data
# Each part of a large file takes memory in the mount. That is kept for the next part: fresh pages cost more than the rest.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount mnt || fail "mount"
pid=$(server_pid mnt) || fail "no raftfs"
pages() { cut -d ' ' -f 10 "/proc/$pid/stat"; } # fresh ones so far
write_file() { dd if=text of="mnt/$1" bs=1M conv=fsync 2>/dev/null || fail "write"; }

yes raftfs | head -c 33554432 >text
# A file also takes fresh pages if more of it waits for a busy cluster than of any before. Not every file can do that.
say "one of the next files of 32 MiB takes few fresh pages"
write_file first
for i in $(seq 16); do
    before=$(pages)
    write_file "$i"
    taken=$(($(pages) - before))
    echo "taken: $taken of the 8192 that it has"
    [ "$taken" -ge 2500 ] || exit 0
    rm "mnt/$i"
done
fail "each file took many fresh pages"
