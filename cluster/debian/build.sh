#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# build.sh [DIR] - makes the Debian package of this tree, and puts it into DIR (build/debian).
#
# It says which packages it lacks. The version is that of meson.build and the last commit, so that apt takes
# a newer build for one.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
top=$(cd "$here/../.." && pwd)
out=${1:-$top/build/debian}
work=$out/work
rm -rf "$work"
sh "$top/cluster/install/copy-source.sh" "$work/raftfs"

version=$(sed -n "s/^  version: '\(.*\)',/\1/p" "$top/meson.build")
cd "$top"
if [ -e .git ]; then
    version=$version+$(TZ=UTC git log -1 --date=format-local:%Y%m%d.%H%M%S --format=%cd.%h)
    date=$(git log -1 --format=%cD)
else # out of a tarball
    date=$(date -R -r meson.build)
fi

cd "$work/raftfs"
cp -a cluster/debian debian
cat >debian/changelog <<END
raftfs ($version) unstable; urgency=medium

  * Built from the source tree, whose log tells the changes.

 -- $(sed -n 's/^Maintainer: //p' debian/control)  $date
END
# The build has a HOME of its own; a compiler cache need not.
export CCACHE_DIR="${CCACHE_DIR:-$HOME/.cache/ccache}"
dpkg-buildpackage -b -uc -us
mv ../raftfs*.deb ../raftfs*.buildinfo ../raftfs*.changes "$out"
rm -rf "$work"
ls "$out"/raftfs_"$version"_*.deb
