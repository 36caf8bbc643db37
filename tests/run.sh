#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# run.sh - installs what is missing, builds, and runs tests. The last line counts them.
#
#   sh tests/run.sh --quick      the fast unit tests, some seeds and a dozen shell tests: before each commit
#   sh tests/run.sh              one build, most unit tests, the simulator, and shell tests of each main feature
#   sh tests/run.sh --ci         what CI runs after that: the slower tests, the sanitizers and lint
#   sh tests/run.sh --release    what a release needs besides CI: new seeds, real programs, upgrades, the package, other platforms
#   sh tests/run.sh --long       that, all tests in their long forms, planted bugs and fuzzing
#   sh tests/run.sh --long=PART  one part, also with --release. Both leave out the tests that have passed before
#   sh tests/run.sh FOLDER       only the tests of that folder, such as fs or cluster/raft; with any tier
#   sh tests/run.sh PATTERN      only tests whose name contains PATTERN
#
# Environment: RAFTFS_BUILD (where to build, default build/ in the checkout), RAFTFS_SEED (replays a
# seeded test), RAFTFS_DRAW (hexadecimal: all seeds follow from it; a constant by default, so that a run
# fails only for the change), RAFTFS_PASSED (a directory for the records of passed tests; build/passed for
# --release and --long, and none if it is empty). A test that needs what this machine lacks exits 77 and is
# counted as skipped.
set -u
. "$(dirname "$0")/lib/prepare.sh"
. "$top/tests/lib/long.sh"
build=${RAFTFS_BUILD:-$top/build}
# Two runs in one directory would erase each other's results. No daemon of a test inherits the lock.
if [ "${RAFTFS_LOCKED:-}" != "$build" ]; then
    mkdir -p "$build" || exit 1
    flock -n "$build" true || echo "waiting for another run in $build; set RAFTFS_BUILD to run beside it" >&2
    RAFTFS_LOCKED=$build exec flock -o "$build" sh "$0" "$@"
fi
tier=default folder='' pattern='' shell_regex=. check='' parts='' meson_wrapper=''
usage() {
    echo "usage: run.sh [--quick | --ci | --long] [FOLDER | PATTERN]
       run.sh --release[=PART]; the parts are: $(release_parts | paste -sd ' ')
       run.sh --long=PART; the parts are: $(long_parts | paste -sd ' ')" >&2
    exit 2
}
case $#:${1:-} in
1:--long | 1:--long=* | 1:--release | 1:--release=*)
    tier=long check=$(echo "${1#--}" | cut -d = -f 1)
    parts=$("${check}_parts")
    case $1 in *=*) parts=$(echo "$parts" | grep -xF -- "${1#*=}") || usage ;; esac
    export RAFTFS_BUILD="$build" RAFTFS_PASSED="${RAFTFS_PASSED-$build/passed}"
    shift
    ;;
*:--quick | *:--ci | *:--long)
    tier=${1#--}
    shift
    ;;
esac
case $#:${1:-} in
0:) ;;
1:) [ $tier != long ] || usage ;;
1:-*) usage ;;
1:*) if [ -d "$top/$1" ]; then folder=$(realpath --relative-to="$top" "$top/$1"); else pattern=$1; fi ;;
*) usage ;;
esac
filter=$folder$pattern # empty: the whole tier
case $tier:$filter in
quick:*) tiers=quick ;;
default:) tiers='quick default' ;;
default:*) tiers='quick default ci' ;; # a test that is asked for by name is meant, whichever of these it is in
ci:*) tiers=ci ;;
long:*) tiers='quick default ci long' ;;
esac
given_draw=${RAFTFS_DRAW:-}
RAFTFS_DRAW=${given_draw:-5368616e63b2f0a}
export RAFTFS_DRAW RAFTFS_TIER="$tier"
cores=$(nproc)
# The factor for the time limits of unit tests. A long form may do forty times the work of the short one.
if [ "$tier" = long ]; then patience=30; else patience=3; fi
# libFuzzer needs a build of its own. Below `long`, the fuzz targets run only their seeds, as unit tests.
if [ "$tier" = long ]; then variants='asan tsan fuzz'; else variants='asan tsan'; fi
. "$top/tests/lib/select.sh"
. "$top/tests/lib/results.sh"
. "$top/tests/lib/passed.sh"
. "$top/tests/lib/unpack.sh"

# --- building ---

# Prints the programs that these tests need, as ninja names them.
needed() { # SUITE...
    info=$build/gcc/meson-info
    selected_meson "$build/gcc" "$@" | jq -r --arg dir "$(jq -r .directories.build "$info/meson-info.json")/" \
        --slurpfile all "$info/intro-targets.json" \
        -n '($all[0] | INDEX(.id)) as $target | $target[inputs.depends[]].filename[0] | ltrimstr($dir)' | sort -u
}

# Prints the programs that are no unit tests: those of the product, and what shell tests and benchmarks run.
programs() {
    case $tiers in *ci* | *long*) unused='^$' ;; *) unused='^tests/(bench|course|sim)/' ;; esac
    jq -r --arg dir "$(jq -r .directories.build "$build/gcc/meson-info/meson-info.json")/" \
        '.[] | select(.type == "executable" or .type == "shared module") | .filename[0] | ltrimstr($dir)' \
        "$build/gcc/meson-info/intro-targets.json" | grep -vE "$unused" |
        grep -vxF "$(tiers='quick default ci long' folder='' pattern='' && needed unit trace | grep '^tests/')"
}

build_plain() { # SUITE...: the programs, and the tests of these suites
    echo "== building"
    targets=build.ninja # which names the programs
    # Line numbers are enough for a backtrace. Full debug information slows the compiler and the linker.
    build_into "$build/gcc" -Dwerror=true -Dauto_features=enabled -Ddebug=false -Dc_args=-g1 -Dcpp_args=-g1 || exit 1
    targets="$(programs) $([ $# = 0 ] || needed "$@")"
    build_into "$build/gcc" || exit 1
    took build
}

# Before the tests, or one would spend its time limit on a build that gets no processor. The tests report a failure.
# The highest tier decides, for a test of the tier `long` needs its release in the short form, too.
build_releases() {
    log=$build/releases.log && : >"$log"
    progress 'building earlier releases' logged_steps logged env RAFTFS_TIER="${tiers##* }" sh "$top/tests/lib/release.sh" "$build/gcc"
}

# Likewise.
pack_archives() {
    for label in first next released; do sh "$top/tests/lib/archive.sh" "$build/gcc" $label >/dev/null 2>&1; done
}

# Lowers the priority of the subshell that calls it. $$ is not that subshell.
yield_cpu() { renice -n "${1:-19}" -p "$(exec sh -c 'echo $PPID')" >/dev/null 2>&1 || :; }

# With sanitizers gcc gives false warnings, so only the plain build and lint.sh treat them as errors.
build_sanitized() { # NAME SANITIZERS OPTIMIZATION
    [ -z "$targets" ] || build_into "$build/$1" -Db_sanitize="$2" -Doptimization="$3" -Db_lundef=false -Dwerror=false \
        -Db_staticpic=false -Ddebug=false -Dc_args="-g1 $(glib_first)" -Dcpp_args=-g1
}

build_asan() {
    targets=$(needed unit trace sim)
    [ -z "$(tiers=quick && selected_shell)" ] ||
        targets="$targets $(programs | grep -v '^tests/') tests/fresh/fresh tests/chaos/keeper"
    build_sanitized asan address,undefined 1 # -O2 takes half as long again to compile, and runs no faster here
}

build_tsan() {
    targets=$(needed threads)
    targets=${targets:+$targets tests/unit/client/test_client_txn}
    build_sanitized tsan thread g
}

build_fuzz() {
    targets=$(selected_fuzz)
    # shellcheck disable=SC2086 # they are several
    [ -z "$targets" ] || RAFTFS_BUILD=$build sh "$top/tests/fuzz/run.sh" --build $targets
}

# --- testing ---

# Runs these tests, and prints a line for each that did not pass. Several for each core, for many wait for timers or syncs.
meson_tests() { # LABEL DIR SUITE...
    label=$1 dir=$2
    shift 2
    names=$(selected_meson "$dir" "$@" | jq -r .name | for_build "$label")
    if [ -z "$names" ]; then
        [ -n "$filter" ] || count "$label:no-tests" 1
        return 0
    fi
    names=$(echo "$names" | pending "$label" "$dir") || count "$label:pending" 1
    [ -n "$names" ] || return 0
    json=$dir/meson-logs/$1${meson_wrapper:+-sh}.json # meson adds the name of the wrapper's program
    rm -f "$json" # of an earlier run
    echo "== $(echo "$names" | wc -l) tests of the $label build"
    log=$dir.$1.log && : >"$log"
    # shellcheck disable=SC2086
    progress "$label tests" logged_steps logged recording "$label" "$dir" ${under:-} meson test -C "$dir" --no-rebuild \
        --print-errorlogs --num-processes $((4 * cores + 1)) --logbase "$1" --timeout-multiplier "$patience" \
        ${meson_wrapper:+--wrapper "$meson_wrapper"} $names
    status=$? failed_before=$(counted failed)
    if [ -s "$json" ]; then count_meson "$label" "$json"; else count "$label:no-results" 1; fi
    [ $status -ne 0 ] || return 0
    [ "$(counted failed)" -gt "$failed_before" ] || count "$label:meson" 1 # it ended before its tests did
    # The reasons first, for the output may be cut; and none of the tests that passed.
    grep -E '^(FAILED|replay|SUMMARY|\[ +(ERROR|LINE|FAILED) +\])|runtime error' "$log" | head -n 20
    grep -vE ' OK +[0-9.]+s$|^\[ +(RUN|OK) +\]' "$log" | tail -n 80
}

plain_tests() { # SUITE...
    meson_tests plain "$build/gcc" "$@"
    took tests
}

tidy() {
    [ -z "$filter" ] || return 0
    progress tidy.sh : sh "$top/tests/tidy.sh"
    count tidy $?
}

# Runs the tests that the input names. In the background it would otherwise ignore ^C.
shell_queue() { # LABEL DIR SLOTS
    recording "$1" sh env --default-signal=INT,QUIT xargs -r -P "$3" -I {} \
        sh "$top/tests/lib/shell_test.sh" "$2" "$build/$1" "$top/tests/sh/{}.sh"
}

# Several for each core, for most of them wait most of the time. Those that only wait for timeouts have a slot of their
# own. Those from 700 on need two cores each. The upgrades, from 800 on, use little of them, so COMMAND runs meanwhile
# at a lower priority.
shell_queues() { # LABEL DIR [COMMAND...]
    idle="^($(sed -n 's, sh/,|,g; s/^idle|//p' "$top/tests/tiers"))-"
    echo "$scripts" | grep -E "$idle" | shell_queue "$1" "$2" 1 &
    idle_queue=$!
    echo "$scripts" | grep -vE "$idle|^[7-9]|^$" | shell_queue "$1" "$2" $((2 * cores + 1))
    echo "$scripts" | grep '^7' | shell_queue "$1" "$2" $(((cores + 1) / 2))
    echo "$scripts" | grep '^[89]' | shell_queue "$1" "$2" "$cores" &
    last_queue=$!
    [ $# = 2 ] || (shift 2 && yield_cpu 5 && "$@") || count "$1:$3" 1
    wait "$idle_queue" "$last_queue"
}

shell_steps() { ended=$(find "$logs" -name '*.status' | wc -l) && [ "$ended" != "$total" ] && echo "$ended of $total"; }

shell_tests() { # LABEL DIR [COMMAND...]
    logs=$build/$1
    mkdir -p "$logs" && rm -f "$logs"/*.status
    scripts=$(selected_shell | pending "$1" sh) || count "$1:pending" 1
    total=$(echo "$scripts" | grep -c .) && echo "== $total shell tests"
    progress 'shell tests' shell_steps shell_queues "$@"
    for name in $scripts; do # without a status it was killed, or never begun
        count "$1:$name" "$(cat "$logs/$name.status" 2>/dev/null || echo 1)" \
            "$(cat "$logs/$name.seconds" 2>/dev/null)" "$(cat "$logs/$name.cpu" 2>/dev/null)"
    done
}

# Recording the stack of each allocation takes a tenth of the time. A test that is run by hand reports whole stacks.
asan_options() {
    export ASAN_OPTIONS=detect_leaks=1:abort_on_error=1:malloc_context_size=4 UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1
}

# The unit tests leave out the programs' own code, so the quick tier's shell tests run on this build, too.
asan_tests() {
    build_asan || { count asan:build 1 && return; }
    (
        asan_options
        [ -z "$(needed unit)" ] || meson_tests asan "$build/asan" unit
        tiers=quick
        shell_tests asan-sh "$build/asan"
    )
}

# The programs with threads of our own, under ThreadSanitizer. Its memory map wants little
# randomness, which some containers do not let us take away.
tsan_tests() {
    [ -n "$(needed threads)" ] || return 0
    build_tsan || { count tsan:build 1 && return; }
    (
        under=
        setarch -R true 2>/dev/null && under='setarch -R'
        if $under "$build/tsan/tests/unit/client/test_client_txn" 2>&1 | grep 'unexpected memory mapping'; then
            count tsan 77
        else
            # GLib's own allocator hands memory from thread to thread unseen.
            export G_SLICE=always-malloc TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1
            meson_tests tsan "$build/tsan" threads
        fi
    )
}

fuzz_tests() {
    targets=$(selected_fuzz)
    if [ -z "$targets" ]; then
        [ -n "$filter" ] || count fuzz:no-tests 1
        return 0
    fi
    rm -f "$build"/fuzz/*.status
    # shellcheck disable=SC2086 # they are several
    RAFTFS_BUILD=$build sh "$top/tests/fuzz/run.sh" --only $targets
    for name in $targets; do
        count "fuzz:$name" "$(cat "$build/fuzz/$name.status" 2>/dev/null || echo 1)"
    done
}

# --- the tiers ---

# Sanitizers run the tests of the lower tiers, too.
with_lower_tiers() { (tiers="quick default $tiers" && "$@"); }

# In the order in which they are needed. The tests that need one build it again, and report why that fails.
other_builds() {
    for variant in $variants; do with_lower_tiers build_$variant; done
}

# Their clocks are simulated, so they pass however long they wait for a processor.
simulations() (
    patience=30
    meson_tests plain "$build/gcc" sim trace
    asan_options
    with_lower_tiers build_asan || exit 1
    [ ! -d "$build/asan" ] || with_lower_tiers meson_tests asan "$build/asan" sim trace
)

lint() {
    nice -n 19 sh "$top/tests/lint.sh" "$build/gcc"
    echo $? >"$build/lint.status"
}

# Shell tests mostly wait, so the unit tests are built meanwhile. What is left is built at normal priority, for a busy
# machine gives the lowest almost no time.
default_tier() { # SUITE...
    build_plain
    tidy
    targets=$(needed "$@")
    # shellcheck disable=SC2086 # they are several
    { [ -n "$targets" ] && yield_cpu && exec ninja -C "$build/gcc" $targets; } >/dev/null 2>&1 &
    builder=$!
    shell_tests sh "$build/gcc"
    took shell
    ! grep -qs "^PPid:.$$\$" "/proc/$builder/status" || kill "$builder" # its number may be another's by now
    wait
    [ -z "$targets" ] || build_into "$build/gcc" || exit 1
    took 'the rest of the build'
    plain_tests "$@"
}

# The simulations end first: with autogroup their low priority has no effect, and they would starve these tests.
# The lock tells when they have ended: a subshell cannot wait for its sibling.
tests_with_timers() { # SUITE...
    took 'shell tests below 800'
    progress 'sanitizer builds and simulations' : flock "$build/simulations.log" cat "$build/simulations.log"
    took 'the rest of the builds and simulations'
    meson_wrapper="sh '$top/tests/lib/session_nice.sh'" # or they would starve the upgrades
    plain_tests "$@"
    for kind in $variants; do
        with_lower_tiers ${kind}_tests
        took $kind
    done
}

# Shell tests mostly wait, so all that only computes is done meanwhile.
ci_tier() { # SUITE..., besides the simulations
    echo "== unpacking servers for the tests"
    unpack_programs
    build_plain sim trace "$@"
    [ -n "$filter" ] || build_releases
    [ -n "$filter" ] || pack_archives
    took releases
    rm -f "$build/lint.status"
    exec 7>"$build/simulations.log"
    flock 7
    {
        quiet=yes
        yield_cpu
        [ -n "$filter" ] || other_builds >"$build/other-builds.log" 2>&1 7>&-
        simulations >"$build/simulations.log" 2>&1 7>&-
    } &
    background=$!
    exec 7>&-
    [ -n "$filter" ] || lint >"$build/lint.log" 2>&1 &
    linter=$!
    shell_tests sh "$build/gcc" tests_with_timers "$@"
    wait "$background" || count simulations 1
    took 'the rest of the shell tests'
    [ -z "$filter" ] || return 0
    [ -e "$build/lint.status" ] || progress lint : tail --pid "$linter" -f /dev/null
    cat "$build/lint.log"
    count lint "$(cat "$build/lint.status" 2>/dev/null || echo 1)"
    took 'the rest of lint'
}

# shellcheck disable=SC2046 # they are several
install_packages $(build_packages) $(test_packages "$tiers") || exit 1
begin_results "$tier"
begin_recording
# shellcheck disable=SC2086 # the parts are several
case $tier:$filter in
quick:*) default_tier unit trace sim quick lint ;;
default:) default_tier unit trace sim quick lint plain course ;;
default:*) unpack_programs && default_tier unit trace sim quick lint plain course ;;
ci:*) ci_tier unit plain course ;;
long:) run_parts $parts ;;
long:*) ci_tier unit lint plain course ;;
esac
[ -n "$filter" ] || print_times
[ -z "$parts" ] || print_parts
[ "$tier:$filter" != default: ] ||
    echo "left to \`sh tests/run.sh --ci\`: $(tiers=ci && selected_shell | wc -l) shell tests," \
        "the slow unit tests, more seeds, the sanitizers and lint"
print_counts
