#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# platforms.sh [-p PATTERN] [PART...] - the longer run: raftfs on the systems that it supports. Needs root.
#
#   debian13, debian12   the README's commands on a minimal system: demo.sh, run.sh, then installing and a first job
#   testing              demo.sh on Debian testing, built without a warning, and the unit tests of the store
#   arm64                arm64.sh
#   boot                 boot.sh
#
# All parts by default, one after the other. The first three test the last commit, each in a new system under /var/tmp.
# -p hands PATTERN to run.sh. RAFTFS_CCACHE=DIR keeps what was compiled for the next time; KEEP=1 keeps the system
# of a part that failed. The exit status is 0 only if all passed; it is 77 if the others were skipped.
set -u
. "$(dirname "$0")/lib/prepare.sh"
all='debian13 debian12 testing arm64 boot'
usage() {
    echo "usage: platforms.sh [-p PATTERN] [PART...]; the parts are: $all" >&2
    exit 2
}
pattern=
while getopts p: option; do
    case $option in
    p) pattern=$OPTARG ;;
    *) usage ;;
    esac
done
shift $((OPTIND - 1))
for part; do echo "$all" | tr ' ' '\n' | grep -qxF -- "$part" || usage; done
[ "$(id -u)" = 0 ] || {
    echo "platforms.sh: run as root, to make new systems" >&2
    exit 1
}
install_packages mmdebstrap git curl || exit 1

root=
remove_system() {
    [ -z "$root" ] || rm -rf --one-file-system "$root"
    root=
}
trap remove_system EXIT
trap 'exit 130' HUP INT TERM

new_system() { # RELEASE: sets $root
    root=$(mktemp -d "/var/tmp/raftfs-$1.XXXXXX") && chmod 755 "$root" &&
        sh "$top/tests/lib/debian.sh" -r "$1" "$root" && git clone -q "file://$top" "$root/root/raftfs"
}

inside() { # COMMAND...: in the clone
    echo "\$ $*"
    sh "$top/tests/lib/enter.sh" "$root" env -C /root/raftfs "$@" </dev/null
}

# The README's lines from the installation to the first unmount, as root types them.
first_steps() {
    sed -n '/^\$ sudo meson install/,/^\$ umount/s/^\$ //p' "$root/root/raftfs/README.md" | sed 's/sudo //; s/ && /; /g'
}

readme() { # RELEASE
    new_system "$1" && inside sh tests/demo.sh || return
    inside sh tests/run.sh "$pattern"
    suite=$?
    first_steps >"$root/root/first-steps"
    inside sh -ex /root/first-steps >"$root/root/first-steps.log" 2>&1 && grep -qx 'the.2' "$root/root/first-steps.log" || {
        tail -n 20 "$root/root/first-steps.log"
        echo "the README's installation and first job failed"
        return 1
    }
    return $suite
}

# The store's tests show what a newer RocksDB changes without a word.
testing() {
    new_system testing && inside sh tests/demo.sh || return
    no_warnings "$root/root/raftfs/build/release.log" &&
        inside sh -c 'DEBIAN_FRONTEND=noninteractive apt-get -qq install libcmocka-dev >/dev/null' &&
        inside sh -c 'meson setup --reconfigure build/release -Dauto_features=enabled >/dev/null' &&
        inside meson test -C build/release --print-errorlogs --timeout-multiplier 3 \
            store-collect store-flips store-gets store-names store-rocks store-store
}

parts=${*:-$all} results='' worst=0
for part in $parts; do
    echo "=== $part"
    began=$(date +%s)
    case $part in
    debian13) readme trixie ;;
    debian12) readme bookworm ;;
    testing) testing ;;
    *) sh "$top/tests/$part.sh" ;;
    esac
    case $? in
    0) result=ok ;;
    77)
        result=skipped
        [ $worst -ne 0 ] || worst=77
        ;;
    *)
        result=FAILED worst=1
        if [ "${KEEP:-}" = 1 ] && [ -n "$root" ]; then
            echo "kept: sh tests/lib/enter.sh $root bash"
            root=
        fi
        ;;
    esac
    remove_system
    results="$results, $part $result ($(($(date +%s) - began)) s)"
done
echo "platforms: ${results#, }"
exit $worst
