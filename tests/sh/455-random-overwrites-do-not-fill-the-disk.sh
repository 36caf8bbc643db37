#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store
# A file of 96 MiB is overwritten at random places, twice its size. It is right, and its store shrinks to less than
# one and a half times its size.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount mnt || fail "mount"
head -c 96M /dev/urandom >model && cp model mnt/file || fail "write"
seed=$RAFTFS_SEED
say "RAFTFS_SEED=$seed"
perl -MIO::Handle -e '
    srand($ARGV[0]);
    my @files = map { open(my $f, "+<", $_) or die "$_: $!"; $f } "model", "mnt/file";
    for my $i (1 .. 2 * 1536) {
        my $at = 65536 * int(rand(1536));
        for my $f (@files) {
            sysseek($f, $at, 0);
            syswrite($f, pack("N", $i) x 16384) == 65536 or die "write: $!";
        }
        $files[1]->sync or die "sync: $!" if $i % 128 == 0;
    }' "$seed" || fail "overwrite"

size() { du -sm store/n1/groups 2>/dev/null | cut -f 1; }
small() { [ "$(size)" -lt 144 ]; }
wait_for 60 small || fail "96 MiB take $(size)"
unmount mnt || fail "unmount"
embedded_mount mnt || fail "mount again"
cmp model mnt/file || fail "the file is wrong"
unmount mnt || fail "unmount"
