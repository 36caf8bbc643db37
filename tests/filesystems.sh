#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# filesystems.sh - runs the shell tests of space and damage on ext4, XFS and btrfs. Needs root.
#
#   [RAFTFS_FS=xfs] sh tests/filesystems.sh
#
# Tests of space are those that make small disks with disk_mount. Tests of damage get their whole directory on such a disk.
set -u
tests=$(cd "$(dirname "$0")" && pwd)
bin=$(realpath "${RAFTFS_BIN:-$tests/../build/gcc}")
[ "$(id -u)" = 0 ] || {
    echo "skipped: run as root, to mount loop devices"
    exit 77
}
work=$(mktemp -d) && chmod 755 "$work" && mkdir "$work/disk" || exit 1
trap 'umount -l "$work/disk" 2>/dev/null; rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
status=0

run_tests() { # TMPDIR NUMBER...
    dir=$1
    shift
    for number; do
        RAFTFS_FS=$type TMPDIR=$dir sh "$tests/lib/shell_test.sh" "$bin" "$bin/$type" "$tests/sh/$number"-*.sh || status=1
    done
}

for type in ${RAFTFS_FS:-ext4 xfs btrfs}; do
    run_tests "$work" 212 410 412 456 457 458 459 468
    truncate -s 8G "$work/image" && "mkfs.$type" -q "$work/image" >/dev/null && mount -o loop "$work/image" "$work/disk" || exit 1
    run_tests "$work/disk" 308 450 463 464
    umount -l "$work/disk" && rm "$work/image" || exit 1
done
exit $status
