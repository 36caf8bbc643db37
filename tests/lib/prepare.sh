# SPDX-License-Identifier: Apache-2.0
# prepare.sh - sourced by the scripts in tests/: installs what is missing, builds.
#
# Sets nothing but: top (the checkout), targets (nothing), this_run. Functions:
#   build_packages            prints the packages that building and running need: those of cluster/debian/control
#   test_packages TIERS       prints what the tests of these tiers need besides: those of tests/packages
#   install_packages NAME...  those that are not installed, by apt-get
#   build_into DIR OPTION...  meson setup with these options, and ninja of $targets or all. The log, DIR.log, is shown
#                             only if it fails. mold, where installed, links the test programs in a tenth of the time
#   fuzz_targets DIR          prints the names of the fuzz targets, as meson knows them in any build directory
#   no_warnings LOG           fails, and prints them, if a compiler warned in this log of a build

# shellcheck shell=sh
top=$(cd "$(dirname "$0")/.." && pwd)
targets=
export CCACHE_DEPEND=1 # or ccache preprocesses each file that it lacks twice

build_packages() {
    sed -n '/^Build-Depends:/,/^$/s/^ \([a-z0-9+.-]*\).*/\1/p' "$top/cluster/debian/control" | grep -v '^debhelper\|^dh-'
    echo fuse3
}

test_packages() {
    case " $1 " in
    *' ci '*) cat "$top/tests/packages" ;;
    *) sed '/^# The tiers ci and long/,$d' "$top/tests/packages" ;;
    esac | grep '^[^#]'
}

install_packages() {
    missing=
    for package; do
        dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed' ||
            missing="$missing $package"
    done
    [ -z "$missing" ] && return 0
    sudo=
    if [ "$(id -u)" != 0 ]; then
        command -v sudo >/dev/null || {
            echo "${0##*/}: missing packages:$missing; run as root or install them" >&2
            return 1
        }
        sudo=sudo
    fi
    echo "installing:$missing"
    log=$(mktemp)
    # shellcheck disable=SC2086
    if { $sudo apt-get update && $sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y \
        --no-install-recommends $missing; } >"$log" 2>&1; then
        rm -f "$log"
    else
        tail -n 30 "$log" >&2
        rm -f "$log"
        return 1
    fi
}

# A directory that is there may have been set up by hand, with other options or before packages were installed. So it is
# configured again, but only once in a run.
this_run=$(date +%s.%N)
set_up() { # OPTION...
    if [ ! -f "$dir/build.ninja" ]; then
        linker=
        ! command -v mold >/dev/null || linker='CC_LD=mold CXX_LD=mold'
        env $linker meson setup "$dir" "$top" "$@"
    elif [ $# -gt 0 ] && [ "$(cat "$dir/set-up" 2>/dev/null)" != "$this_run $*" ]; then
        meson setup --reconfigure "$dir" "$top" "$@"
    fi || return
    [ $# = 0 ] || echo "$this_run $*" >"$dir/set-up"
}

# shellcheck disable=SC2086 # $targets are several
build_into() {
    dir=$1
    shift
    log=$dir.log
    mkdir -p "$(dirname "$dir")"
    if set_up "$@" >"$log" 2>&1 && ninja -C "$dir" $targets >>"$log" 2>&1; then
        return 0
    fi
    echo "build failed: $dir" >&2
    { grep -E -A5 'error:|ERROR|FAILED' "$log" || tail -n 20 "$log"; } | head -n 60 >&2
    return 1
}

fuzz_targets() { jq -r '.[].name | select(startswith("fuzz_")) | ltrimstr("fuzz_")' "$1/meson-info/intro-targets.json"; }

no_warnings() { [ -s "$1" ] && ! grep -E -A4 '^[^ ]+:[0-9]+:[0-9]+: warning: ' "$1"; }
