#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# archive.sh [ARCHIVE] - tests the archive as it would be published; without one, cluster/archive/build.sh makes it.
#
# CI tests an archive that is linked from its own build. Here the real one runs with glibc 2.34 (sh/637), is upgraded
# under a mount (sh/820), and counts words in a new Debian 12 and 13. `run.sh --release=archive` prepares and runs this.
set -eu
top=$(cd "$(dirname "$0")/.." && pwd)
[ "$(id -u)" = 0 ] || {
    echo "archive: skipped: run as root, to make a new Debian"
    exit 77
}
T=$(mktemp -d /var/tmp/raftfs-archive.XXXXXX)
trap 'rm -rf --one-file-system "$T"' EXIT
trap 'exit 130' INT TERM

quietly() {
    "$@" >"$T/log" 2>&1 || {
        tail -n 30 "$T/log"
        echo "archive: failed: $*"
        exit 1
    }
}

if [ $# = 0 ]; then
    # shellcheck disable=SC2016 # the inner shell expands them
    quietly sh -c 'sh "$1/cluster/archive/build.sh" "$2/made" >"$2/printed"' sh "$top" "$T"
    set -- "$(cat "$T/printed")" # as in the README
fi
archive=$(realpath -e "$1")
for number in 637 820; do RAFTFS_ARCHIVE=$archive sh "$top/tests/sh/$number"-*.sh; done

for release in bookworm trixie; do
    sh "$top/tests/lib/debian.sh" -r $release "$T/$release" fuse3
    cp "$archive" "$top/tests/lib/count.sh" "$T/$release/root"
    quietly timeout 300 sh "$top/tests/lib/enter.sh" -n "$T/$release" sh -exc '
        cd /root
        tar xf ./*.tar.gz
        raftfs-*/install
        raftfsctl init /srv/raftfs --nodes 3
        for i in 1 2 3; do raftfsd -c /srv/raftfs/n$i.conf & done
        mount -t fuse.raftfs /srv/raftfs/client.conf /mnt
        sh count.sh /mnt
        umount /mnt'
    echo "archive: ok on $release"
done
