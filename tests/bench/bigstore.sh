#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# bigstore.sh - start time, memory and gets of a node's three stores by their size, and what follows for
# 10 TB. Prints, asserts nothing.
#
#   sh tests/bench/bigstore.sh [GIB...]     at least two, ascending; default 64 256 1024
#
# The stores have the rows and the files of that size, but the page files are holes (bigstore.c); 1024 takes
# 4 GB of $TMPDIR.
# All files are in the page cache. The last two sizes are extrapolated: gets by the logarithm
# of the size, all else linearly. Memtables come on top of the memory: 80 MiB for each store that is
# written to, up to four times that while its disk lags.
. "$(dirname "$0")/../lib/bench.sh"
[ $# -gt 0 ] || set -- 64 256 1024
[ $# -ge 2 ] || fail "give at least two sizes"

echo "load $(cut -d' ' -f1 /proc/loadavg)"
printf 'GiB\tfiles\ttables MB\tcache MB\tstart s\tmemory MB\tget us\tpass ms\n'
for gib in "$@"; do
    mkdir stores && bigstore make stores "$gib" || fail "make $gib GiB"
    line=$(bigstore measure stores "$gib") || fail "measure $gib GiB"
    printf '%s\t%s\n' "$gib" "$line" | tee -a figures
    rm -r stores
done
awk -F '\t' 'NR == 1 { first = $1; first_get = $7 }
    { for (i = 1; i <= NF; i++) { a[i] = b[i]; b[i] = $i } }
    function linear(i) { return b[i] + (b[i] - a[i]) * (goal - b[1]) / (b[1] - a[1]) }
    END {
        goal = 10e12 / 2 ^ 30
        get = b[7] + (b[7] - a[7]) * log(goal / b[1]) / log(b[1] / a[1])
        printf "at 10 TB: start %.1f s (goal 10), memory %.0f MB (goal 2000), a pass %.0f ms (goal 100)\n",
            linear(5), linear(6), linear(8)
        printf "at 10 TB: a get takes %.2f times as long as at %d GiB (goal 2)\n", get / first_get, first
    }' figures
