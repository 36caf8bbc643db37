#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# compare.sh - runs short forms of other benchmarks on the last release and on this build, and prints the ratios.
# It fails only if a benchmark does. Needs root, and a machine that does nothing else.
#
#   sh tests/bench/compare.sh
#   ONLY='crowd|rush' RUNS=5 sh tests/bench/compare.sh
#
#   variable   default            meaning
#   ONLY       all                a regular expression that chooses among the trials below, by their names
#   RUNS       1                  of each trial
#   REPEATS    2                  further runs of a trial, for as long as one of its rows is a fifth worse
#   OLD        the last release   the absolute path of an optimised build directory
#
# The table has medians. A ratio above 1 means that this build is worse, whether the row is a time or a rate.
# Progress goes to standard error.
. "$(dirname "$0")/../lib/bench.sh"
need_own_network

# NAME KIND [VARIABLE=VALUE...] SCRIPT [ARGUMENT...]; fs_systems.sh has the kinds.
all_trials() {
    slow='MBIT=20 MTU=1500 BURST=24k'
    cat <<END
lan raftfs FILES=400 FILE_MB=128 fs.sh
far raftfs RTT_US=20000 FILES=20 FILE_MB=16 fs.sh
writeback writeback FILES=1000 FILE_MB=128 fs.sh
guest guest FILES=120 FILE_MB=64 fs.sh
wire raftfs FILE_MB=96 wire.sh
slow-wire raftfs $slow FILE_MB=12 wire.sh
rush raftfs FILE_MB=8 rush.sh
crowd raftfs SECS=2 crowd.sh
sort private DUCKDB=none sort.sh 300 1
END
    for fault in dead leader.sync leader.link follower.loss all.jitter all.syncs; do
        echo "uneven-$fault raftfs ONLY=^$fault\$ WRITE_S=12 uneven.sh"
    done
}

build_last_release() {
    last=$(sh "$top/tests/lib/release.sh" --list | tail -n 1)
    sh "$top/tests/lib/release.sh" "$bin" "$last" --optimised >build.txt 2>&1 || fail "build $last: $(tail -n 20 build.txt)"
    OLD=$bin/released/$last--optimised
}

# The two builds take turns to go first.
run_trial() ( # RUN NAME KIND WORD...
    export SAMPLES="$T/$2.samples" RAFTFS_BIN="$bin" RUNS=1 SYSTEMS="$3@$OLD $3"
    [ $(($1 % 2)) = 1 ] || SYSTEMS="$3 $3@$OLD"
    echo "run $1 of $2" >&2
    shift 3
    while [ "${1#*=}" != "$1" ]; do export "${1?}" && shift; done
    script=$1
    shift
    sh "$top/tests/bench/$script" "$@" >output 2>&1 </dev/null || { tail -n 20 output >&2 && exit 1; }
)

rows() { awk -v trial="$1" -f "$top/tests/bench/ratios.awk" "$1.samples"; } # NAME
has_worse_row() { rows "$1" | grep -q 'worse$'; }

all_trials | awk -v only="${ONLY:-.}" '$1 ~ only' | grep . >trials || fail "ONLY matches none of: $(all_trials | cut -d ' ' -f 1 | xargs)"
[ -n "${OLD:-}" ] || build_last_release
runs=${RUNS:-1} failed=
printf 'trial\tmeasure\truns\trelease\tnow\tratio\t\n' >table
while read -r name words; do
    : >"$name.samples"
    for run in $(seq $((runs + ${REPEATS:-2}))); do
        [ "$run" -le "$runs" ] || has_worse_row "$name" || break
        # shellcheck disable=SC2086 # they are several
        run_trial "$run" "$name" $words || { failed="$failed $name" && break; }
    done
    [ -s "$name.samples" ] || failed="${failed%" $name"} $name" # it was skipped
    rows "$name" >>table
done <trials

awk -v format=text -f "$top/tests/bench/fs_table.awk" table
printf '\n%s of %s rows are a fifth worse than with %s\n' "$(grep -c 'worse$' table)" $(($(wc -l <table) - 1)) "$OLD"
[ -z "$failed" ] || fail "these trials did not finish, or were skipped:$failed"
