#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/file
# 256 MiB (long: 1 GiB) written, read back after remount with the same SHA-256.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(df --output=avail -B1M "$T" | tail -n 1)" -gt 8000 ] || skip "less than 8 GB free"
bytes=$(($(by_tier 256 1024) << 20))
embedded_mount "$T/mnt" || fail "mount"
# Fast, incompressible enough and the same each time: a keystream.
stream() { openssl enc -aes-128-ctr -K 00112233445566778899aabbccddeeff -iv 0 -in /dev/zero 2>/dev/null |
    head -c "$bytes"; }
digest() { openssl dgst -sha256; } # five times as fast as sha256sum
want=$(stream | digest)
stream >mnt/big || fail "write"
same "$(stat -c %s mnt/big)" "$bytes" "size"
same "$(digest <mnt/big)" "$want" "SHA-256"
unmount "$T/mnt" && embedded_mount "$T/mnt" || fail "remount"
same "$(digest <mnt/big)" "$want" "SHA-256 after remount"
rm mnt/big || fail "rm"
unmount "$T/mnt" || fail "unmount"
