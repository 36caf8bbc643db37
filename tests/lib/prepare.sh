# SPDX-License-Identifier: Apache-2.0
# prepare.sh - sourced by the scripts in tests/: installs what is missing, builds.
#
# Sets nothing but: top (the checkout), targets and quiet (empty), this_run. Functions:
#   build_packages            prints the packages that building and running need: those of cluster/debian/control
#   test_packages TIERS       prints what the tests of these tiers need besides: those of tests/packages
#   install_packages NAME...  those that are not installed, by apt-get
#   build_into DIR OPTION...  meson setup with these options, and ninja of $targets or all. The log, DIR.log, is shown
#                             only if it fails. mold, where it works, links the test programs in a tenth of the time
#   set_up_and_build OPTION...  the same for $dir, with all output
#   glib_first                prints C flags with which build_into precompiles glib.h
#   progress WHAT COUNTER COMMAND...
#                             runs COMMAND in a subshell, and every 15 seconds prints WHAT and the output of COUNTER,
#                             unless COUNTER fails or $quiet is set
#   fuzz_targets DIR          prints the names of the fuzz targets, as meson knows them in any build directory
#   no_warnings LOG           fails, and prints them, if a compiler warned in this log of a build

# shellcheck shell=sh
top=$(cd "$(dirname "$0")/.." && pwd)
targets='' quiet=''
export CCACHE_DEPEND=1 # or ccache preprocesses each file that it lacks twice
export CCACHE_SLOPPINESS=pch_defines,time_macros # or it caches nothing that uses a precompiled header
export CCACHE_PCH_EXTSUM=1 # it hashes the checksum of such a header, and not its 9 MB for each source

# The reporter ignores ^C, so it checks that the script still runs. Its last sleep must not keep a pipe open.
progress() (
    seconds=0
    while [ -z "$quiet" ] && sleep 15 >/dev/null && kill -0 $$; do
        seconds=$((seconds + 15))
        counter=$($2) && echo "...  $1${counter:+: $counter} ($seconds s)"
    done 2>/dev/null &
    reporter=$!
    shift 2
    "$@"
    status=$?
    [ -n "$quiet" ] || kill $reporter
    exit $status
)

logged() { "$@" >>"$log" 2>&1; }

# Both ninja and meson test begin their lines with DONE/TOTAL.
logged_steps() { sed -nE 's,^[[ ]*([0-9]+)/([0-9]+)[] ].*,\1 of \2,p' "$log" | tail -n 1; }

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
    if progress 'updating the lists of packages' : logged $sudo apt-get update &&
        progress installing : logged $sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $missing; then
        rm -f "$log"
    else
        tail -n 30 "$log" >&2
        rm -f "$log"
        return 1
    fi
}

# Nearly every source includes glib.h, and parsing it takes a third of an unoptimised build. With these flags gcc uses
# glib.h.gch from the build directory instead. They would hide a missing #include, so the plain build does not have them.
# All files need the same code model: add -Db_staticpic=false.
glib_first() { echo "-pthread $(pkg-config --cflags glib-2.0) -include glib.h"; }

# Uses the command of a source that has no flags of its own. Unlike gcc, clang would fail on files that have.
precompile_glib() (
    cd "$dir" || exit
    compile=$(jq -r 'first(.[] | select(.file | contains("/raft/"))).command | sub(" -MD .*"; "")' compile_commands.json)
    rm -f glib.h.gch
    ! eval "$compile --version" | grep -q clang || exit 0
    eval "$compile -c -x c-header $(pkg-config --variable=includedir glib-2.0)/glib-2.0/glib.h -o glib.h.gch" &&
        sha256sum glib.h.gch >glib.h.gch.sum
)

# That of Debian 13 cannot read the linker scripts of GCC 16.
mold_links() (
    program=$(mktemp) || exit
    trap 'rm -f "$program"' EXIT
    echo 'int main(void) { return 0; }' | ${CC:-cc} -fuse-ld=mold -x c -o "$program" - 2>/dev/null
)

# A directory that is there may have been set up by hand, with other options or before packages were installed. So it is
# configured again, but only once in a run.
this_run=$(date +%s.%N)
set_up() { # OPTION...
    if [ ! -f "$dir/build.ninja" ]; then
        linker=
        ! mold_links || linker='CC_LD=mold CXX_LD=mold'
        env $linker meson setup "$dir" "$top" "$@"
    elif [ $# -gt 0 ] && [ "$(cat "$dir/set-up" 2>/dev/null)" != "$this_run $*" ]; then
        meson setup --reconfigure "$dir" "$top" "$@"
    else
        return 0
    fi || return
    case $* in *'-include glib.h'*) precompile_glib || return ;; esac
    [ $# = 0 ] || echo "$this_run $*" >"$dir/set-up"
}

# shellcheck disable=SC2086 # $targets are several
set_up_and_build() { set_up "$@" && ninja -C "$dir" $targets; }

build_into() {
    dir=$1
    shift
    log=$dir.log
    mkdir -p "$(dirname "$dir")"
    : >"$log"
    progress "building in ${dir#"$top"/}" logged_steps logged set_up_and_build "$@" && return 0
    echo "build failed: $dir" >&2
    { grep -E -A5 'error:|ERROR|FAILED' "$log" || tail -n 20 "$log"; } | head -n 60 >&2
    return 1
}

fuzz_targets() { jq -r '.[].name | select(startswith("fuzz_")) | ltrimstr("fuzz_")' "$1/meson-info/intro-targets.json"; }

no_warnings() { [ -s "$1" ] && ! grep -E -A4 '^[^ ]+:[0-9]+:[0-9]+: warning: ' "$1"; }
