#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# run.sh - installs what is missing, builds, and runs tests. The last line counts them.
#
#   sh tests/run.sh --quick    one build, unit tests, some seeds and a dozen shell tests: before each commit
#   sh tests/run.sh            every test, long ones in their short form, with sanitizers and lint: what CI runs
#   sh tests/run.sh --long     all in full, then planted bugs, soak, fuzzing and other platforms
#   sh tests/run.sh FOLDER     only the tests of that folder, such as fs or cluster/raft; with any tier
#   sh tests/run.sh PATTERN    only tests whose name contains PATTERN
#
# Environment: RAFTFS_BUILD (where to build, default build/ in the checkout), RAFTFS_SEED (replays a
# seeded test), RAFTFS_DRAW (hexadecimal: where fresh seeds come from, default the commit, so that
# what passed once passes again; tests/sim/soak draws others). A test that needs what this machine
# lacks exits 77 and is counted as skipped.
set -u
. "$(dirname "$0")/lib/prepare.sh"
tier=default folder='' pattern=''
usage() {
    echo "usage: run.sh [--quick | --long] [FOLDER | PATTERN]" >&2
    exit 2
}
case ${1:-} in
--quick | --long)
    tier=${1#--}
    shift
    ;;
esac
case $#:${1:-} in
0: | 1:) ;;
1:-*) usage ;;
1:*) if [ -d "$top/$1" ]; then folder=$(realpath --relative-to="$top" "$top/$1"); else pattern=$1; fi ;;
*) usage ;;
esac
part=$folder$pattern # empty: the whole tier
. "$top/tests/lib/select.sh"
export RAFTFS_TIER="$tier"
build=${RAFTFS_BUILD:-$top/build}
RAFTFS_DRAW=${RAFTFS_DRAW:-$(git -C "$top" rev-parse --short=15 HEAD 2>/dev/null)}
export RAFTFS_DRAW
passed=0 failed=0 skipped=0
began=$(date +%s) took= # what for, how long
under= # a command that meson test runs under
failures=

count() { # NAME STATUS
    case $2 in
    0) passed=$((passed + 1)) ;;
    77) skipped=$((skipped + 1)) ;;
    *)
        failed=$((failed + 1))
        failures="$failures $1"
        ;;
    esac
}

took() { # WHAT: all since the last one
    now=$(date +%s)
    took="$took, $1 $((now - began)) s"
    began=$now
}

# Prints the programs that these tests need, as ninja names them.
needed() { # SUITE...
    info=$build/gcc/meson-info
    selected_meson "$build/gcc" "$@" | jq -r --arg dir "$(jq -r .directories.build "$info/meson-info.json")/" \
        --slurpfile all "$info/intro-targets.json" \
        '.depends[] as $id | $all[0][] | select(.id == $id) | .filename[0] | ltrimstr($dir)' | sort -u
}

# Prints all other programs, whatever was asked for. The plain build has no use for tests that run under
# sanitizers alone.
others() { # SUITE...
    jq -r --arg dir "$(jq -r .directories.build "$build/gcc/meson-info/meson-info.json")/" \
        '.[] | select(.type == "executable" or .type == "shared module") | .filename[0] | ltrimstr($dir)' "$build/gcc/meson-info/intro-targets.json" |
        grep -vxF "$(tier=long folder='' pattern='' && needed "$@" | grep '^tests/')"
}

# Runs these tests, and prints a line for each that did not pass.
meson_tests() { # LABEL DIR SUITE...
    label=$1 dir=$2
    shift 2
    names=$(selected_meson "$dir" "$@" | jq -r .name)
    if [ -z "$names" ]; then
        [ -n "$part" ] || count "$label:no-tests" 1
        return 0
    fi
    rm -f "$dir/meson-logs/testlog.json" # of an earlier run
    # shellcheck disable=SC2086
    $under meson test -C "$dir" --no-rebuild --print-errorlogs --num-processes 3 --timeout-multiplier 3 \
        $names >"$dir.test.log" 2>&1
    status=$? failed_before=$failed
    while IFS='|' read -r name result; do
        case $result in
        OK | EXPECTEDFAIL) count "$label:$name" 0 ;;
        SKIP) count "$label:$name" 77 ;;
        *)
            count "$label:$name" 1
            echo "FAIL $label:$name ($result)"
            ;;
        esac
    done <<END
$(jq -r '[.name, .result] | join("|")' "$dir/meson-logs/testlog.json" 2>/dev/null)
END
    jq -r '"\(.duration | round) \($of):\(.name)"' --arg of "$label" "$dir/meson-logs/testlog.json" >>"$build/seconds"
    [ $status -ne 0 ] || return 0
    [ $failed -gt $failed_before ] || count "$label:meson" 1 # it ended before its tests did
    # The reasons first, for the output may be cut; and none of the tests that passed.
    grep -E '^(FAILED|replay|SUMMARY|\[ +(ERROR|LINE|FAILED) +\])|runtime error' "$dir.test.log" | head -n 20
    grep -vE ' OK +[0-9.]+s$|^\[ +(RUN|OK) +\]' "$dir.test.log" | tail -n 80
}

# The programs with threads of our own, under ThreadSanitizer. Its memory map wants little
# randomness, which some containers do not let us take away.
thread_tests() { # DIR
    dir=$1
    [ -z "$part" ] || [ -n "$(selected_meson "$build/gcc" threads)" ] || return 0
    targets="tests/unit/client/test_client_txn $(needed threads)"
    build_into "$dir" -Db_sanitize=thread -Db_lundef=false || return 1
    setarch -R true 2>/dev/null && under='setarch -R'
    if $under "$dir/tests/unit/client/test_client_txn" 2>&1 | grep 'unexpected memory mapping'; then
        count tsan 77
    else
        # GLib's own allocator hands memory from thread to thread unseen.
        G_SLICE=always-malloc TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1 \
            meson_tests tsan "$dir" threads
    fi
    under=
}

fuzz_tests() {
    targets=$(selected_fuzz)
    if [ -z "$targets" ]; then
        [ -n "$part" ] || count fuzz:no-tests 1
        return 0
    fi
    rm -f "$build"/fuzz/*.status
    # shellcheck disable=SC2086 # they are several
    RAFTFS_BUILD=$build sh "$top/tests/fuzz/run.sh" --only $targets
    for name in $targets; do
        count "fuzz:$name" "$(cat "$build/fuzz/$name.status" 2>/dev/null || echo 1)"
    done
}

# Five at a time, for most of them wait most of the time; those from 700 on need the machine. The last
# comes first: 601 waits longer than others, and would do so alone at the end.
shell_tests() {
    mkdir -p "$build/sh"
    rm -f "$build"/sh/*.status
    for group in '[1-6] 5' '[7-9] 1'; do
        selected_shell | grep "^${group% *}" | sort -r |
            xargs -r -P "${group#* }" -I {} sh "$top/tests/lib/shell_test.sh" "$build" "$top/tests/sh/{}.sh"
    done
    for name in $(selected_shell); do # without a status it was killed, or never begun
        count "sh:$name" "$(cat "$build/sh/$name.status" 2>/dev/null || echo 1)"
    done
    took shell
}

# Debian 12 has promtool only in the package of the server, which installing would start.
unpack_promtool() {
    PATH=$PATH:$build/promtool/usr/bin
    command -v promtool >/dev/null && return
    mkdir -p "$build/promtool" && (
        cd "$build/promtool" && { apt-get -qq download promtool || apt-get -qq download prometheus; } &&
            dpkg-deb -x ./prom*.deb . && rm ./prom*.deb
    ) >/dev/null 2>&1 || echo "promtool cannot be had: the alert rules are not evaluated"
}

# Installing samba would start smbd, too. Its libraries come with smbclient, and must have the same version.
unpack_samba() {
    [ ! -x /usr/sbin/smbd ] || ! ls /usr/lib/*/samba/vfs/shadow_copy2.so >/dev/null 2>&1 || return 0
    version=$(dpkg-query -W -f '${Version}' samba-libs)
    [ ! -e "$build/samba/$version" ] || return 0
    rm -rf "$build/samba" && mkdir "$build/samba" && (
        cd "$build/samba" && apt-get -qq download "samba=$version" "samba-vfs-modules=$version" &&
            for deb in ./*.deb; do dpkg-deb -x "$deb" . && rm "$deb" || exit 1; done && touch "$version"
    ) >/dev/null 2>&1 || echo "smbd cannot be had: the recipe for Samba is not tested"
}

plain_tests() { # SUITE...
    targets=build.ninja # which names the programs
    build_into "$build/gcc" -Dwerror=true -Dauto_features=enabled || exit 1
    targets="$(others unit trace) $(needed "$@")"
    build_into "$build/gcc" || exit 1
    took build
    if [ -z "$part" ]; then
        sh "$top/tests/tidy.sh"
        count tidy $?
    fi
    meson_tests plain "$build/gcc" "$@"
    took tests
}

sanitizer_tests() {
    targets=$(needed unit trace sim)
    if [ -z "$part" ] || [ -n "$targets" ]; then
        # -O2 takes half as long again to compile, and runs no faster here. Where UBSan is in a conversion, gcc
        # warns of it wrongly; clang has looked at them (lint.sh).
        build_into "$build/asan" -Db_sanitize=address,undefined -Db_lundef=false -Dwerror=true -Doptimization=1 \
            -Ddebug=false '-Dc_args=-g1 -Wno-error=conversion -Wno-error=format-truncation' -Dcpp_args=-g1 || exit 1
        ASAN_OPTIONS=detect_leaks=1:abort_on_error=1 UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 \
            meson_tests asan "$build/asan" unit trace sim
        took asan
    fi
    thread_tests "$build/tsan" || count tsan:build 1
    took tsan
    fuzz_tests
    took fuzz
}

# Lint and the package take what the waiting of shell tests leaves of the processors.
shell_tests_lint_and_package() {
    nice -n 19 sh "$top/tests/lint.sh" "$build/gcc" >"$build/lint.log" 2>&1 &
    lint=$!
    timeout -k 20 2400 sh "$top/tests/package.sh" >"$build/package.log" 2>&1 &
    package=$!
    shell_tests
    wait "$lint"
    count lint $?
    cat "$build/lint.log"
    wait "$package"
    count package $?
    cat "$build/package.log"
    took 'the rest of lint and package'
}

long_runs() {
    sh "$top/tests/mutate/run.sh"
    count planted-bugs $?
    took 'planted bugs'
    RAFTFS_BIN=$build/gcc sh "$top/tests/sim/soak" 600
    count soak $?
    for name in $(selected_fuzz); do
        RAFTFS_BUILD=$build sh "$top/tests/fuzz/run.sh" "$name" 30
        count "fuzz-30s:$name" $?
    done
    took 'soak and fuzzing'
    if [ "$(id -u)" = 0 ]; then RAFTFS_TIER=default sh "$top/tests/platforms.sh"; else (exit 77); fi
    count platforms $?
    took platforms
}

# shellcheck disable=SC2046 # they are several
install_packages $(build_packages) $(test_packages) || exit 1
mkdir -p "$build"
: >"$build/seconds"
if [ "$tier" = quick ]; then
    plain_tests unit trace sim quick lint
    shell_tests
else
    unpack_promtool
    unpack_samba
    plain_tests plain sim course lint
    sanitizer_tests
    if [ -n "$part" ]; then shell_tests; else shell_tests_lint_and_package; fi
    [ "$tier" != long ] || [ -n "$part" ] || long_runs
fi

if [ -z "$part" ]; then
    echo "took: ${took#, }; the slowest tests, in seconds:"
    sort -rn "$build/seconds" | head -n 10
fi
[ -z "$failures" ] || echo "failed:$failures"
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
