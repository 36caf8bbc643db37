#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# sort.sh - sorting as a job on a private store, beside sort(1) with two threads and DuckDB. Prints, asserts
# nothing but that the results are the same.
#
#   sh tests/bench/sort.sh [MIB] [ROUNDS]     default 500 3; job_times.sh explains SYSTEMS and the columns
#
#   SORTS=bytes      only that: `bytes` sorts records of 100 bytes by their first ten, as in the paper on MapReduce;
#                    `number` sorts them by a column of numbers
#   DUCKDB=PROGRAM   default: duckdb on PATH; without it, or with DUCKDB=none, its rows are skipped
#
# The two programs read and write a local disk, and sync their result, as a job does. DuckDB need not keep the order
# of records with equal keys.
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=job_times.sh
. "$top/tests/bench/job_times.sh"
mib=${1:-500} rounds=${2:-3}
duckdb=$(command -v "${DUCKDB:-duckdb}")
LC_ALL=C
export LC_ALL
awk -v n="$((mib * 1048576 / 100))" 'BEGIN {
    srand(1)
    while (n--) printf "%05x%05x %010d %077d\n", rand() * 1048576, rand() * 1048576, rand() * 1e9, n
}' >in

describe() { # SORT; sets the key for each program, and its field
    case $1 in
    bytes) option=-k1.1,1.10 expression=a field=1 ;;
    number) option=-k2,2n expression=b::bigint field=2 ;;
    *) fail "unknown sort: $1" ;;
    esac
}
run_sort() { sort -s --parallel=2 -S 1G "$option" in >want && sync want; }
run_duckdb() {
    "$duckdb" -c "copy (from read_csv('in', delim = ' ', header = false, all_varchar = true, names = [a, b, c])
        order by $expression) to 'answer' (delim ' ', header false)" && sync answer
}
keys_of() { cut -d ' ' -f "$field" "$1" | cksum; }
sort_in_store() {
    cp in mnt/in || fail "copy"
    printf 'input: /in\nsep: SPACE\nreduce: @sort %s\n' "$option" >sort.job
    timed "by $by: a job, $system" run_job sort
    sample "by $by, seconds" "$wall" && sample "by $by, CPU seconds" "$busy" && sample "by $by, MiB" "$grown"
    cat mnt/jobs/sort/out/part-* | cmp - want || fail "$system: another order than that of sort"
}

for by in ${SORTS:-bytes number}; do
    describe "$by"
    timed "by $by: sort" run_sort
    for _ in $(seq "$rounds"); do
        each_store sort_in_store
        [ -z "$duckdb" ] || timed "by $by: DuckDB" run_duckdb
    done
    [ -z "$duckdb" ] || same "$(keys_of answer)" "$(keys_of want)" "the keys in the answer of DuckDB"
done
say "medians of $rounds, $mib MiB; sort has run once"
print_medians
