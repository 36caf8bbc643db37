#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# build.sh [--sources] [DIR] - makes raftfs-VERSION-ARCH.tar.gz of this tree, puts it into DIR (build/archive), and
# prints its path.
#
# It builds in a temporary Debian 12, so the libraries have today's security updates, whatever this machine runs.
# The compiler is this machine's GCC 16, or the one in $RAFTFS_GCC (../install/copy-gcc.sh).
# --sources also downloads their source packages, which must be published with the archive.
# $MIRROR and $SECURITY_MIRROR name other mirrors of Debian.
set -eu

# In the temporary system.
build_inside() { # WITH_SOURCES
    cd /source
    PATH=/usr/local/bin:/usr/sbin:/usr/bin
    eval "$(DEB_BUILD_MAINT_OPTIONS=hardening=+all DEB_CFLAGS_STRIP=-g DEB_CXXFLAGS_STRIP=-g dpkg-buildflags --export=sh)"
    meson setup --buildtype=plain -Dauto_features=disabled build
    ninja -C build
    archive=$(sh cluster/archive/pack.sh build /out)
    $1 || return 0
    mkdir "${archive%.tar.gz}-sources"
    cd "${archive%.tar.gz}-sources"
    sed -i 'p; s/^deb /deb-src /' /etc/apt/sources.list
    apt-get -q update
    tar -xOf "$archive" --wildcards '*/bundled/SOURCES' | awk '{ print $2 "=" $3 }' | sort -u |
        xargs apt-get -q source --download-only --only-source -o APT::Sandbox::User=root
}

with_sources=false
case ${1:-} in
--inside)
    build_inside "$2"
    exit
    ;;
--sources) with_sources=true && shift ;;
esac
case $#:${1:-} in 0: | 1:[!-]*) ;; *) echo "usage: build.sh [--sources] [DIR]" >&2 && exit 2 ;; esac
command -v mmdebstrap >/dev/null || {
    echo "build.sh: install the packages mmdebstrap, debian-archive-keyring and uidmap first" >&2
    exit 1
}
top=$(cd "$(dirname "$0")/../.." && pwd)
out=$(realpath -m "${1:-$top/build/archive}")
mkdir -p "$out"
export TMPDIR="${TMPDIR:-/var/tmp}" # /tmp may be small
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
sh "$top/cluster/install/copy-source.sh" "$work/source"
sh "$top/cluster/install/copy-gcc.sh" "$work/gcc"
mkdir "$work/out"
cd "$work"

packages=$(sed -n '/^Build-Depends:/,/^$/s/^ \([a-z0-9+.-]*\).*/\1/p' source/cluster/debian/control | grep -v '^debhelper\|^dh-')
# Its apt reaches the mirrors on the same terms as this machine's.
APT_SETTINGS=$(apt-config dump | sed -nE '/^Acquire::(https?::|Check-|Retries)/p')
export APT_SETTINGS
chmod 711 . # without root, mmdebstrap works under other user IDs
# shellcheck disable=SC2016 # mmdebstrap sets $1
mmdebstrap --verbose --variant=apt --dpkgopt=force-unsafe-io --include="dpkg-dev $packages" \
    --setup-hook='umask 077 && printenv APT_SETTINGS >"$1/etc/apt/apt.conf.d/host"' --customize-hook='copy-in source /' \
    --customize-hook='sync-in gcc /usr/local' \
    --customize-hook='chroot "$1" env -u TMPDIR -u CC -u CXX sh /source/cluster/archive/build.sh --inside '$with_sources \
    --customize-hook='sync-out /out out' bookworm /dev/null \
    "deb ${MIRROR:-http://deb.debian.org/debian} bookworm main" \
    "deb ${SECURITY_MIRROR:-http://deb.debian.org/debian-security} bookworm-security main" >&2
cp -r out/* "$out"
echo "$out/$(basename out/*.tar.gz)"
