#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# debian.sh [-r RELEASE] [-a ARCH,...] DIR [PACKAGE.deb] [NAME,...] - makes a minimal Debian in DIR; enter.sh runs
# commands there. Needs root.
#
#   -r RELEASE    bookworm, trixie or testing; default: this machine's, and trixie if that is no Debian 12
#   -a ARCH,...   the first is the system's own, the others are foreign ones (amd64,arm64 for a cross build)
#   PACKAGE.deb   is installed with what it depends on; lintian looks at it first, where it is installed
#   NAME,...      further packages of Debian
#
# $MIRROR names another mirror of Debian; if the mirror is not in reach, the exit status is 77. With $RAFTFS_CCACHE the
# system gets ccache (see enter.sh). mmdebstrap makes the same system as debootstrap in half the time.
set -eu
usage() {
    echo "usage: debian.sh [-r RELEASE] [-a ARCH,...] DIR [PACKAGE.deb] [NAME,...]" >&2
    exit 2
}
release=trixie architectures=$(dpkg --print-architecture)
! grep -qx VERSION_CODENAME=bookworm /etc/os-release || release=bookworm
while getopts r:a: option; do
    case $option in
    r) release=$OPTARG ;;
    a) architectures=$OPTARG ;;
    *) usage ;;
    esac
done
shift $((OPTIND - 1))
[ $# -gt 0 ] || usage
dir=$1
shift
for wanted; do # each becomes options of mmdebstrap
    shift
    case $wanted in
    '') ;;
    *.deb)
        package=$(realpath -e "$wanted")
        if command -v lintian >/dev/null; then lintian --allow-root --fail-on error "$package"; fi
        set -- "$@" --include="$package" --hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount
        ;;
    *) set -- "$@" --include="$wanted" ;;
    esac
done
[ -z "${RAFTFS_CCACHE:-}" ] || set -- "$@" --include=ccache

mirror=${MIRROR:-http://deb.debian.org/debian}
log=$(mktemp)
trap 'rm -f "$log"' EXIT
# Only a mirror that does not answer is a reason to skip; mmdebstrap reports all else.
curl -sfIL -o "$log" --retry 3 "$mirror/dists/$release/Release" || case $? in
5 | 6 | 7 | 28)
    echo "skipped: $mirror is not in reach"
    exit 77
    ;;
esac
# Its apt reaches the mirror on the same terms as this machine's: proxies, and the checks of dates that snapshots fail.
settings=$(apt-config dump | sed -nE '/^Acquire::(https?::|Check-|Retries)/p')
[ -z "$settings" ] || set -- "$@" --aptopt="$settings"
# Nobody needs this system after a power failure, so it is not synced. What mmdebstrap mounts stays in a namespace.
unshare --mount --propagation private mmdebstrap --variant=minbase --architectures="$architectures" \
    --dpkgopt=force-unsafe-io "$@" "$release" "$dir" "$mirror" >"$log" 2>&1 || {
    tail -n 30 "$log"
    exit 1
}
