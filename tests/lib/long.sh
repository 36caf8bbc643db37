# SPDX-License-Identifier: Apache-2.0
# long.sh - the parts of `run.sh --long`. Sourced by run.sh, whose variables and functions it uses.
#
# A part that has passed leaves its results in BUILD/long/TREE, so that a run of hours can be interrupted and continued.
#
#   long_parts       prints their names, in the order in which they run
#   run_long_parts   runs $long_part if it is set, or else all that have not passed on this tree

# shellcheck shell=sh disable=SC2154 # run.sh sets them

long_parts() {
    echo tests
    grep -c '^bug: ' "$top/tests/mutate/bugs" | awk '{ for (i = 1; i <= $1; i += 50) print "bugs-" i }'
    printf '%s\n' soak fuzz filesystems debian13 debian12 testing arm64 boot
}

# Runs all tests in their short forms, rather than a list of the seeded ones that could miss some.
soak() (
    RAFTFS_DRAW=${given_draw:-$(od -An -N7 -tx1 /dev/urandom | tr -d ' ')}
    export RAFTFS_TIER=ci
    # shellcheck disable=SC2034 # select.sh reads it
    tiers='quick default ci'
    echo "replay: RAFTFS_DRAW=$RAFTFS_DRAW sh tests/run.sh --long=soak"
    unpack_programs
    default_tier unit trace sim plain course
    RAFTFS_BIN=$build/gcc sh "$top/tests/sim/soak" 600
    count soak $?
)

run_long_part() { # PART
    case $1 in
    tests) ci_tier unit lint plain course ;;
    bugs-*)
        sh "$top/tests/mutate/run.sh" "${1#*-}-$((${1#*-} + 49))"
        count "$1" $?
        ;;
    soak) soak || count soak:build 1 ;;
    filesystems)
        build_plain
        RAFTFS_TIER=ci RAFTFS_BIN=$build/gcc sh "$top/tests/filesystems.sh"
        count "$1" $?
        ;;
    fuzz)
        build_plain sim
        for name in $(selected_fuzz); do
            RAFTFS_BUILD=$build sh "$top/tests/fuzz/run.sh" "$name" 30
            count "fuzz-30s:$name" $?
        done
        ;;
    *)
        if [ "$(id -u)" = 0 ]; then
            RAFTFS_TIER=default sh "$top/tests/platforms.sh" "$1"
        else
            echo "skip $1: run as root, to make new systems"
            (exit 77)
        fi
        count "$1" $?
        ;;
    esac
}

# A hash of what decides the result of a part: the tree, and what this user may do. Outside a clone nothing tells whether
# the tree has changed, so it differs each time.
tree_hash() {
    {
        id -u
        [ ! -w /dev/fuse ] || echo fuse
        cd "$top" && git rev-parse HEAD && git diff HEAD && git ls-files -oz --exclude-standard | xargs -0r sha256sum || date
    } 2>/dev/null | sha256sum | cut -c 1-16
}

# A part whose tests were skipped, for example without a mirror, must run again, unless CI allows these skips.
has_passed() { # RESULTS
    sed '/^#/d; /^$/d; s/\*/.*/g; s/^/skipped [0-9]* /' "$top/.ci/skips" >"$build/long/allowed"
    grep -q '^passed ' "$1" && ! grep -E '^(failed|skipped) ' "$1" | grep -qvxf "$build/long/allowed"
}

run_long_parts() {
    tree=$(tree_hash)
    mkdir -p "$build/long/$tree"
    for this in ${long_part:-$(long_parts)}; do
        if [ -z "$long_part" ] && [ -e "$build/long/$tree/$this" ]; then
            echo "=== $this has passed on this tree"
            cat "$build/long/$tree/$this" >>"$results"
            continue
        fi
        echo "=== $this"
        rm -f "$build/long/$tree/$this"
        before=$(wc -l <"$results")
        run_long_part "$this"
        took "$this"
        tail -n +$((before + 1)) "$results" >"$build/long/part"
        if has_passed "$build/long/part" && [ "$(tree_hash)" = "$tree" ]; then
            mv "$build/long/part" "$build/long/$tree/$this"
        fi
    done
}
