#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# archive.sh BUILD [LABEL] - prints the path of an archive that is linked from the objects in BUILD, and kept there.
#
# Each LABEL gives another build of the same sources. $RAFTFS_ARCHIVE names a finished archive to use for the default
# label, "first". Exits 77 where no archive can be made.
# The label "released" gives the last release instead, packed by its own script.
set -eu
label=${2:-first}
[ "$label" != first ] || [ -z "${RAFTFS_ARCHIVE:-}" ] || exec realpath -e "$RAFTFS_ARCHIVE"
top=$(cd "$(dirname "$0")/../.." && pwd)
grep -qx VERSION_CODENAME=bookworm /etc/os-release || {
    echo "skipped: the archive is made on Debian 12" >&2
    exit 77
}
if [ "$label" = released ]; then
    release=$(sh "$top/tests/lib/release.sh" --list | tail -n 1)
    sh "$top/tests/lib/release.sh" "$1" "$release" >&2
    cd "$1/released/$release"
    exec 9>"$PWD.lock"
    flock 9
    if [ ! -e archive/packed ]; then
        ninja mr/local/raftfs-run >/dev/null
        # Its script expects that the default compiler and libraries are Debian's.
        libraries=$(sh "$top/cluster/install/debian-libraries.sh" libraries)
        PATH=/usr/bin:$PATH LD_LIBRARY_PATH=$libraries sh "$PWD.source/cluster/archive/pack.sh" . archive >/dev/null
        touch archive/packed
    fi
    exec ls "$PWD"/archive/*.tar.gz
fi
cd "$1"
dir=$PWD/archives/$label
mkdir -p "$dir"
exec 9>archives/lock
flock 9
inputs=$(cat fs/fuse/raftfs raftfsd cluster/ctl/raftfsctl mr/raftfs-task mr/local/raftfs-run \
    "$top"/cluster/archive/* "$top"/cluster/install/* "$top"/man/* /var/lib/dpkg/status | cksum)
if [ "$(cat "$dir/inputs" 2>/dev/null)" != "$inputs" ]; then
    rm -f "$dir"/*
    sh "$top/cluster/archive/pack.sh" . "$dir" "$label" >/dev/null
    echo "$inputs" >"$dir/inputs"
fi
ls "$dir"/*.tar.gz
