#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# grep.sh - searching many small files: a job on a private store beside `xargs -P2 grep` on a local disk. Prints,
# asserts nothing but that both find the same lines.
#
#   sh tests/bench/grep.sh [FILES] [ROUNDS]     default 20000 3; job_times.sh explains SYSTEMS and the columns
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=job_times.sh
. "$top/tests/bench/job_times.sh"
files=${1:-20000} rounds=${2:-3}
mkdir in
seq "$((files * 100))" | split -l 100 -a 5 -d - in/f

run_grep() { find in -type f -print0 | xargs -0 -P 2 -n 100 grep -Hn '77$' >found; }
grep_in_store() {
    cp -r in mnt/ || fail "copy"
    for round in $(seq "$rounds"); do
        timed 'xargs -P2 -n100 grep' run_grep
        sed 's,^,/,' found | sort >want
        printf 'input: /in\nmap: @grep -n 77$\n' >"grep$round.job"
        timed "a job with @grep, $system" run_job "grep$round"
        cat "mnt/jobs/grep$round/out/"part-* | sort | cmp - want || fail "other lines than those of grep"
    done
}

each_store grep_in_store
say "medians of $rounds, $files files"
print_medians
