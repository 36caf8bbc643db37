#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# run.sh - libFuzzer on the parsers of raftfs, one target for each.
#
#   sh tests/fuzz/run.sh                 every target, so many runs from a fixed seed
#   sh tests/fuzz/run.sh NAME            only those whose name contains NAME
#   sh tests/fuzz/run.sh --only NAME...  exactly these; --build only builds them
#   sh tests/fuzz/run.sh NAME SECONDS    one target for so long, from a fresh seed; the inputs that were
#                                        worth keeping stay in build/fuzz/corpus/NAME for the next time
#
# A fault is a crash, a sanitizer's report, a leak, 500 MB, or a second of thinking. Its input is kept, and the
# last line is the command that runs it again. Only ten seconds end a run: the machine may be busy.
# RAFTFS_BUILD: where to build, default build/ in the checkout.
set -u
. "$(dirname "$0")/../lib/prepare.sh"
top=$(cd "$(dirname "$0")/../.." && pwd)
build=${RAFTFS_BUILD:-$top/build}/fuzz

# What takes two or three seconds of a processor.
runs_of() {
    case $1 in
    guest) echo 300 ;;
    stderr) echo 1000 ;;
    commands | backup) echo 2000 ;;
    log | glob | table | activity) echo 4000 ;;
    raft | spec) echo 10000 ;;
    *) echo 30000 ;;
    esac
}

one() { # NAME [SECONDS]
    target=$build/tests/fuzz/fuzz_$1 seeds=$build/seeds/$1 corpus=$build/corpus/$1 log=$build/$1.log
    rm -rf "$seeds"
    mkdir -p "$seeds" "$corpus" "$build/found"
    "$target" --seeds "$seeds" || {
        echo "FAIL fuzz:$1: cannot make its seeds"
        return 1
    }
    if [ -n "${2:-}" ]; then
        set -- "$1" "-max_total_time=$2" "$corpus" "$seeds"
    else
        # By name, in one order: that of a directory is another on each disk.
        set -- "$1" -seed=1 "-runs=$(runs_of "$1")" \
            "-seed_inputs=$(find "$seeds" -type f | sort | paste -sd ,)"
    fi
    name=$1
    shift
    if ASAN_OPTIONS=quarantine_size_mb=4 UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 \
        "$target" -rss_limit_mb=500 -timeout=10 -report_slow_units=1 -artifact_prefix="$build/found/$name-" "$@" >"$log" 2>&1; then
        echo "ok   fuzz:$name ($(grep -c NEW "$log") new inputs)"
        sed -n "s|.*Test unit written to |slow: $target |p" "$log" | tail -n 1
        return 0
    fi
    echo "FAIL fuzz:$name; its output ends:"
    tail -n 40 "$log" | cut -c 1-300 | sed 's/^/    /'
    echo "replay: $target $(sed -n 's/.*Test unit written to //p' "$log" | tail -n 1)"
    return 1
}

# Those whose name contains the text.
names() { fuzz_targets "$build" | grep -F -- "$1"; }

if [ "${1:-}" = --one ]; then # by ourselves, below
    one "$2"
    echo $? >"$build/$2.status"
    exit 0
fi
flags='-fsanitize=fuzzer-no-link -gline-tables-only' targets=build.ninja
export CC="${CC:-$(command -v ccache) clang-22}" CXX="${CXX:-$(command -v ccache) clang++-22}"
# Meson cannot change the compiler of a directory.
grep -qsF "${CXX##* } -I" "$build/compile_commands.json" || rm -rf "$build/build.ninja" "$build/meson-private"
if [ -f "$build/build.ninja" ]; then
    build_into "$build"
else
    build_into "$build" -Db_sanitize=address,undefined -Db_lundef=false -Doptimization=1 -Ddebug=false \
        "-Dc_args=$flags" "-Dcpp_args=$flags"
fi || exit 1

only_build=false
case ${1:-} in
--only | --build)
    [ "$1" = --only ] || only_build=true
    shift
    chosen=$(printf '%s\n' "$@")
    set --
    ;;
*) chosen=$(names '' | grep -xF -- "${1:-}" || names "${1:-}") ;;
esac
[ -n "$chosen" ] || {
    echo "no target is called ${1:-}; there are: $(names '' | tr '\n' ' ')" >&2
    exit 2
}
[ -z "${2:-}" ] || [ "$(echo "$chosen" | wc -l)" = 1 ] || {
    echo "for so long only one can run; of these: $(echo "$chosen" | tr '\n' ' ')" >&2
    exit 2
}
rm -f "$build"/*.status
targets=$(echo "$chosen" | sed 's|^|tests/fuzz/fuzz_|')
build_into "$build" || exit 1
! $only_build || exit 0
if [ -n "${2:-}" ]; then
    one "$chosen" "$2"
    exit
fi
echo "$chosen" | xargs -P "$(nproc)" -n 1 sh "$0" --one
for t in $chosen; do [ "$(cat "$build/$t.status" 2>/dev/null)" = 0 ] || exit 1; done
