# SPDX-License-Identifier: Apache-2.0
# long.sh - the parts of `run.sh --release` and `run.sh --long`. Sourced by run.sh, whose variables and functions it uses.
#
# A part should take less than 30 minutes on two cores; tests/README.md says which parts a change needs. Each leaves out
# the tests that have passed before (passed.sh).
#
#   release_parts, long_parts   print their names, in the order in which they run
#   run_parts PART...           runs them
#   print_parts                 prints a table of their results

# shellcheck shell=sh disable=SC2154,SC2034 # run.sh sets and reads them

# CI runs the tests on this machine's Debian, so a release needs them only on the other one. What is most likely to find
# a fault of the product comes first, since its fix makes all parts run again.
release_parts() {
    printf '%s\n' compare programs seeds simulator upgrades outside-ci
    if grep -qx VERSION_CODENAME=trixie /etc/os-release; then echo debian12; else echo debian13; fi
    printf '%s\n' readme package archive boot arm64 arm64-unit
}

long_parts() {
    {
        release_parts
        printf '%s\n' lint unit sim asan tsan files mounts writeback nodes jobs all-writeback first-writeback restarts
        seq -f 'crashes-%g' 5
        printf '%s\n' chaos features more-programs course-raft course-kv soak fuzz filesystems
        seq -f 'bugs-%g' 1 50 "$(grep -c '^bug: ' "$top/tests/mutate/bugs")"
        printf '%s\n' debian12 debian13 testing
    } | awk '!seen[$0]++'
}

# Runs in a subshell, which a failed build ends.
run_part() { # PART
    case $1 in
    compare) compare_part ;;
    programs) new_seeds && long_forms '^705' RAFTFS_FAULTS=100 ;;
    seeds) new_seeds && short_forms && meson_part unit trace sim plain course && shell_part "$(seeded_tests)" ;;
    simulator) new_seeds && build_plain && once sim:soak 'tests/sim/main.c tests/sim/soak' sh "$top/tests/sim/soak" 600 ;;
    upgrades) new_seeds && long_forms '^(653|[89])' ;;
    outside-ci) new_seeds && short_forms && tiers=long && shell_part . ;;
    readme) for system in debian12 debian13; do platform $system readme 'README.md tests/demo.sh'; done ;;
    debian12 | debian13) platform "$1" tests 'README.md man/* tests/*' ;;
    package) package_part ;;
    archive) archive_part ;;
    boot) boot 110 111 270 271 274 287 288 303 320 329 349 569 ;;
    arm64) arm64 cluster 'tests/demo.sh tests/lib/mixed_cluster.sh' ;;
    arm64-unit) arm64 unit 'tests/unit/* tests/trace/* tests/fuzz/*' ;;

    lint) lint_part ;;
    unit) meson_part unit lint plain course ;;
    sim) build_plain sim trace && simulations ;;
    asan) build_plain && asan_tests ;;
    tsan) build_plain && tsan_tests ;;
    files) long_forms '^(1|2[^7]|27[^34])' ;;
    mounts) long_forms '^3[0-7]' ;;
    writeback) long_forms '^(38|39[^7])' ;;
    nodes) long_forms '^4' ;;
    jobs) long_forms '^[56]' ;;
    all-writeback | first-writeback) long_forms '^397' WAYS="${1%-*}" ;;
    restarts) long_forms '^273' ;;
    crashes-[1-4]) long_forms '^274' RAFTFS_KINDS=plain RAFTFS_RESTARTS=250 RAFTFS_SEED="${1#*-}" ;;
    crashes-5) long_forms '^274' RAFTFS_KINDS='writeback guest private' ;;
    chaos) long_forms '^70[0-2]' ;;
    features) long_forms '^(70[^0125]|71[^01]|7[^01])' ;;
    more-programs) long_forms '^705' RAFTFS_FAULTS=100 ;;
    course-raft) long_forms '^710' ;;
    course-kv) long_forms '^711' ;;
    soak) new_seeds && short_forms && shell_part . ;;
    fuzz) fuzz_part ;;
    filesystems) filesystems_part ;;
    bugs-*) planted_bugs "${1#*-}" $((${1#*-} + 49)) ;;
    testing) platform testing build 'tests/demo.sh tests/unit/store/*' ;;
    *) false ;;
    esac
}

# --- what the parts are made of ---

# Runs a command as one test, unless it has passed with these files as they are now.
once() ( # LABEL:NAME 'PATTERN...' COMMAND...
    test=$1 files=$2
    shift 2
    left=$(echo "${test#*:}" | pending "${test%%:*}" "$files") || count "$test" 1
    [ -n "$left" ] || exit 0
    start=$(date +%s)
    "$@"
    status=$? seconds=$(($(date +%s) - start))
    count "$test" $status $seconds
    [ $status != 0 ] || recording "${test%%:*}" "$files" echo "ok   $test ($seconds s)"
)

# The seeds follow from the product's sources. So each version gets new ones, and a test that has failed gets the same again.
new_seeds() {
    RAFTFS_DRAW=${given_draw:-$product}
    echo "seeds: RAFTFS_DRAW=$RAFTFS_DRAW"
}

short_forms() { RAFTFS_TIER=ci tiers='quick default ci'; }

seeded_tests() {
    grep -lE 'RAFTFS_SEED|lib/chaos\.sh|tests/(fresh|course)/' "$top"/tests/sh/[0-9]*.sh | sed 's,.*/,^,; s/-.*//' | paste -sd '|'
}

meson_part() { # SUITE...
    build_plain "$@"
    meson_tests plain "$build/gcc" "$@"
}

shell_part() { # REGEX
    shell_regex=$1
    unpack_programs
    ! selected_shell | grep -q '^618-' || unpack_kubernetes
    build_plain
    build_releases
    shell_tests sh "$build/gcc"
}

long_forms() { # REGEX [VARIABLE=VALUE...]
    regex=$1
    shift
    for setting; do export "${setting?}"; done
    shell_part "$regex"
}

shell_files() { for number; do printf 'tests/sh/%s-* ' "$number"; done; }

# For a command that tests the last commit, whereas its record speaks of the working tree.
committed() { # COMMAND...
    [ -z "$(git -C "$top" status --porcelain)" ] || {
        echo "this part tests the last commit: commit your changes first"
        return 1
    }
    "$@"
}

# New systems share their compiled files, and are made only once. Every user can read the arm64 build.
platform_caches() {
    export RAFTFS_CCACHE="${RAFTFS_CCACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/raftfs-package}"
    export RAFTFS_SYSTEMS="${RAFTFS_SYSTEMS:-/var/cache/raftfs-tests}"
    export RAFTFS_ARM64="${RAFTFS_ARM64:-$RAFTFS_SYSTEMS/arm64-$(echo "$top" | cksum | cut -d ' ' -f 1)}"
}

platform() { # SYSTEM WHAT 'PATTERN...'
    platform_caches
    once "$1:$2" "tests/platforms.sh $3" committed sh "$top/tests/platforms.sh" "$1" "$2"
}

arm64() { # WHAT 'PATTERN...'
    platform_caches
    short_forms
    build_plain
    once "arm64:$1" "tests/arm64.sh $2" sh "$top/tests/arm64.sh" "$1"
}

# An emulated machine uses one core, and its clock counts instructions, so two run at once.
boot() { # NUMBER...: the shell tests that depend most on the kernel
    short_forms
    build_plain
    files='tests/boot.sh tests/lib/booted* man/raftfs.1'
    once boot:kernel "$files $(shell_files "$@")" env --default-signal=INT,QUIT sh "$top/tests/boot.sh" "$@" &
    once boot:units "$files man/raftfs-tasks.7 tests/unit/mr/base/cgroup.c" sh "$top/tests/boot.sh"
    wait
}

# Its figures cannot fail it; a benchmark that fails does.
compare_part() {
    build_plain
    once compare:last-release 'tests/bench/*' env RAFTFS_BIN="$build/gcc" sh "$top/tests/bench/compare.sh"
}

package_part() {
    platform_caches
    once package:other-debian 'tests/package.sh man/*' committed timeout -k 20 3600 sh "$top/tests/package.sh"
}

archive_part() {
    short_forms
    unpack_programs
    build_plain
    once archive:published "tests/archive.sh $(shell_files 637 820)" env RAFTFS_BIN="$build/gcc" sh "$top/tests/archive.sh"
}

# lint.sh has a cache of its own.
lint_part() {
    build_plain
    tidy
    sh "$top/tests/lint.sh" "$build/gcc"
    count lint $?
}

fuzz_part() {
    build_plain sim
    for name in $(selected_fuzz); do
        once "fuzz-30s:$name" "tests/fuzz/run.sh tests/fuzz/$name.c" sh "$top/tests/fuzz/run.sh" "$name" 30
    done
}

filesystems_part() {
    short_forms
    build_plain
    # shellcheck disable=SC2046 # they are several
    files="tests/filesystems.sh $(shell_files $(sed -n 's/^ *run_tests "[^"]*"//p' "$top/tests/filesystems.sh"))"
    for type in ext4 xfs btrfs; do
        once "filesystems:$type" "$files" env RAFTFS_FS=$type RAFTFS_BIN="$build/gcc" sh "$top/tests/filesystems.sh"
    done
}

planted_bugs() { # FIRST LAST
    short_forms
    unpack_programs
    finders=$(grep '^by: ' "$top/tests/mutate/bugs" | sed -n "$1,$2p" | grep -oE '\bsh:[0-9]{3}' | cut -d : -f 2)
    # shellcheck disable=SC2086 # they are several
    once "bugs:$1-$2" "tests/mutate/* tests/*.c tests/*.txt $(shell_files $finders)" sh "$top/tests/mutate/run.sh" "$1-$2"
}

# --- running them ---

# Prints what the results of a part amount to. Only the skips that CI allows leave it complete.
verdict() { # FILE
    allowed=$(sed '/^#/d; s/\*/.*/g' "$top/.ci/skips")
    if grep -q '^failed ' "$1"; then
        echo FAILED
    elif awk '$1 == "skipped" { print $3 }' "$1" | grep -qvxe "$allowed" || ! grep -q '^passed ' "$1"; then
        echo incomplete
    else
        echo passed
    fi
}

# BUILD/parts.log gets a line "RUN PRODUCT PART VERDICT TESTS SECONDS" for each.
run_parts() {
    for this; do
        echo "=== $this"
        begin_recording
        product=$(passed_py product) || exit 1
        start=$(date +%s) before=$(wc -l <"$results")
        (run_part "$this") || count "$this:unfinished" 1
        took "$this"
        tail -n +$((before + 1)) "$results" >"$build/part.results"
        result=$(verdict "$build/part.results")
        [ "$check:$result" != release:incomplete ] || count "$this:incomplete" 1
        echo "$this_run $product $this $result $(grep -c '^passed ' "$build/part.results") $(($(date +%s) - start))" \
            >>"$build/parts.log"
    done
}

# The last column adds the earlier runs of a part on the same product.
print_parts() {
    awk -v run="$this_run" '
        BEGIN { printf "%-16s %-10s %6s %8s %9s\n", "part", "result", "tests", "minutes", "all runs" }
        { spent[$2, $3] += $6 / 60 }
        $1 "" == run {
            printf "%-16s %-10s %6d %8.1f %9.1f%s\n", $3, $4, $5, $6 / 60, spent[$2, $3], ($6 > 1800 ? "  over 30: split it" : "")
            now += $6 / 60; all += spent[$2, $3]
        }
        END { printf "%-34s %8.1f %9.1f\n", "total", now, all }' "$build/parts.log"
}
