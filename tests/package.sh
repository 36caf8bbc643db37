#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# package.sh [RELEASE] - builds the Debian package in a new Debian, installs it into another, and has it compute.
#
# RELEASE is bookworm or trixie; by default the one that this machine does not run, so that run.sh --release covers both.
# A clone of a git URL is packed by `meson dist`, and cluster/debian/build.sh makes the package of that tarball, with
# only its build dependencies and this machine's GCC, and without a warning: one build shows that each of the three is whole.
# In the second Debian are no checkout, no compiler and no network; three nodes start, and an ordinary user counts words.
# boot.sh shows the same with systemd. Exits 77 where it cannot be tried.
set -eu
. "$(dirname "$0")/lib/prepare.sh"
release=trixie
! grep -qx VERSION_CODENAME=trixie /etc/os-release || release=bookworm
release=${1:-$release}
skip() {
    echo "package: skipped: $*"
    exit 77
}
[ "$(id -u)" = 0 ] || skip "run as root, to make a new Debian"
[ -w /dev/fuse ] || skip "no /dev/fuse to write to"
command -v mmdebstrap >/dev/null || skip "no mmdebstrap"
[ -e "$top/.git" ] || skip "this is no clone"
T=$(mktemp -d /var/tmp/raftfs-package.XXXXXX) # which may be large
trap 'rm -rf --one-file-system "$T"' EXIT
trap 'exit 130' INT TERM

# Prints what a command says only if it fails.
quietly() {
    "$@" >"$T/log" 2>&1 || {
        tail -n 30 "$T/log"
        echo "package: failed: $*"
        exit 1
    }
}

quietly git clone "file://$top" "$T/clone"
quietly meson setup -Dauto_features=disabled "$T/build" "$T/clone"
quietly meson dist -C "$T/build" --no-tests --formats gztar
mkdir -p "$T/work/source"
tar -x -f "$T"/build/meson-dist/raftfs-*.tar.gz -C "$T/work/source" --strip-components 1
commit=$(sh "$T/clone/cluster/base/commit.sh")
rm -r "$T/clone" "$T/build"

# Tests that run beside this come first; the nodes below are no less than theirs.
nice -n 10 sh "$top/tests/lib/debian.sh" -r "$release" "$T/builder" build-essential,debhelper "$(build_packages | paste -sd ,)"
sh "$top/cluster/install/copy-gcc.sh" "$T/builder/usr/local"
# Symbols for debuggers would take a fifth of the time, and are in no package that is installed here.
quietly nice -n 10 sh "$top/tests/lib/enter.sh" -n -b "$T/work:/work" "$T/builder" \
    env DEB_BUILD_OPTIONS=noautodbgsym DEB_CFLAGS_STRIP=-g DEB_CXXFLAGS_STRIP=-g \
    sh /work/source/cluster/debian/build.sh /work/packages
no_warnings "$T/log" || {
    echo "package: failed: the compiler warns on $release"
    exit 1
}
package=$T$(tail -n 1 "$T/log") # as in raftfs-tutorial(7)
rm -rf --one-file-system "$T/builder"

unset RAFTFS_CCACHE
sh "$top/tests/lib/debian.sh" -r "$release" "$T/debian" "$package"
cp "$top/tests/lib/count.sh" "$T/debian/root"
cat >"$T/debian/root/main" <<'END'
set -eux
raftfsd --version | grep -F "($1, "
raftfsctl init /srv/raftfs --nodes 3
for i in 1 2 3; do raftfsd -c /srv/raftfs/n$i.conf & done
mkdir /mnt/kv
raftfs -o conf=/srv/raftfs/client.conf /mnt/kv
sh /root/count.sh /mnt/kv
umount /mnt/kv
END
quietly timeout 120 sh "$top/tests/lib/enter.sh" -n "$T/debian" sh /root/main "$commit"
echo "package: ok on $release"
