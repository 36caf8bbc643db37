#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# platforms.sh SYSTEM WHAT - tests the last commit in a new, minimal Debian under /var/tmp: debian12, debian13 or testing.
# It gets this machine's GCC (cluster/install/copy-gcc.sh).
#
#   readme            the README's commands: demo.sh, the installation and a first job
#   tests [PATTERN]   run.sh and some slower tests; with $RAFTFS_PASSED only those that have not passed there before
#   build             demo.sh, built without a warning, and the unit tests of the store
#
# $RAFTFS_CCACHE and $RAFTFS_SYSTEMS name directories that keep compiled files and the minimal systems for the next time.
# KEEP=1 keeps the system after a failure. Needs root. Exits 77 where it cannot be tried, or if a test was skipped.
set -u
. "$(dirname "$0")/lib/prepare.sh"
usage() {
    echo "usage: platforms.sh debian12|debian13|testing readme|build|tests [PATTERN]" >&2
    exit 2
}
case ${1:-} in
debian12) release=bookworm ;;
debian13) release=trixie ;;
testing) release=testing ;;
*) usage ;;
esac
case $#:${2:-} in 2:readme | 2:build | [23]:tests) ;; *) usage ;; esac
[ "$(id -u)" = 0 ] || {
    echo "skipped: run as root, to make a new Debian"
    exit 77
}
install_packages mmdebstrap git curl || exit 1

root=$(mktemp -d "/var/tmp/raftfs-$release.XXXXXX") && chmod 755 "$root" || exit 1
clean_up() {
    if [ $? = 1 ] && [ "${KEEP:-}" = 1 ]; then
        echo "kept: sh tests/lib/enter.sh $root bash"
    else
        rm -rf --one-file-system "$root"
    fi
}
trap clean_up EXIT
trap 'exit 130' HUP INT TERM

# A kept system serves for a day, so that it follows Debian's updates.
new_system() {
    kept=${RAFTFS_SYSTEMS:-}/$release${RAFTFS_CCACHE:+-ccache}.tar
    if [ -n "${RAFTFS_SYSTEMS:-}" ] && [ -n "$(find "$kept" -mtime 0 -newer "$top/tests/lib/debian.sh" 2>/dev/null)" ]; then
        tar -x -f "$kept" --numeric-owner -C "$root"
        return
    fi
    sh "$top/tests/lib/debian.sh" -r "$release" "$root" || return
    [ -n "${RAFTFS_SYSTEMS:-}" ] || return 0
    mkdir -p "$RAFTFS_SYSTEMS" && tar -c -f "$kept.$$" --numeric-owner -C "$root" . && mv "$kept.$$" "$kept"
}

records=${RAFTFS_PASSED:+$RAFTFS_PASSED/$release}
inside() { # COMMAND...: in the clone
    echo "\$ $*"
    sh "$top/tests/lib/enter.sh" ${records:+-b "$records:/root/passed"} "$root" \
        env -C /root/raftfs ${records:+RAFTFS_PASSED=/root/passed} "$@" </dev/null
}

test_readme() {
    inside sh tests/demo.sh || return
    # The lines from the installation to the first unmount, as root types them.
    sed -n '/^\$ sudo meson install/,/^\$ umount/s/^\$ //p' "$root/root/raftfs/README.md" |
        sed 's/sudo //; s/ && /; /g' >"$root/root/first-steps"
    inside sh -ex /root/first-steps >"$root/root/first-steps.log" 2>&1 && grep -qx 'the.2' "$root/root/first-steps.log" || {
        tail -n 20 "$root/root/first-steps.log"
        echo "the README's installation and first job failed"
        return 1
    }
}

# In the clone, the default tier gains the tests of the tier ci that depend most on the versions of RocksDB, libfuse and
# the tools. Asking for them by name would install all of that tier's packages.
test_tests() { # [PATTERN]
    sed -i -E 's/^ci(-[a-z]+)? /default /' "$root/root/raftfs/tests/tiers" || return
    # Simulations and course tests stay in their tier. The last line that names a test decides.
    git -C "$top" show HEAD:tests/tiers | grep '^ci' | tr ' ' '\n' |
        sed -nE 's/^(sim|course)/ci &/p' >>"$root/root/raftfs/tests/tiers" || return
    for number in 270 288 305 308 337 338 403 440 590 608; do
        sed -i '3s/Tier: ci/Tier: default/' "$root/root/raftfs/tests/sh/$number"-*.sh || return
    done
    inside sh tests/run.sh "$@" || return
    ! grep '^skipped ' "$root/root/raftfs/build/default.results" || return 77
}

# The store's tests show what a newer RocksDB changes without a word.
test_build() {
    inside sh tests/demo.sh && no_warnings "$root/root/raftfs/build/release.log" &&
        inside sh -c 'DEBIAN_FRONTEND=noninteractive apt-get -qq install libcmocka-dev >/dev/null' &&
        inside sh -c 'meson setup --reconfigure build/release -Dauto_features=enabled >/dev/null' &&
        inside meson test -C build/release --print-errorlogs --timeout-multiplier 3 \
            store-collect store-flips store-gets store-names store-rocks store-store
}

what=$2
shift 2
[ -z "$records" ] || mkdir -p "$records" || exit 1
new_system && sh "$top/cluster/install/copy-gcc.sh" "$root/usr/local" &&
    git clone -q "file://$top" "$root/root/raftfs" && "test_$what" "$@"
