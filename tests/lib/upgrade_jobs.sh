# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# upgrade_jobs.sh - jobs on /pairs for sh/801, submitted on its mount `newer`.

job_gives() { # NAME ROWS
    cp "$1.job" newer/jobs/ || fail "$1: $(cat newer/jobs/last-error)"
    timeout 60 cat "newer/jobs/$1/wait" >/dev/null || fail "$1: $(cat "newer/jobs/$1/status")"
    job_shows "$1" "$2" || fail "$1 gives $(cat "older/jobs/$1/out"/part-*)"
}
job_shows() { [ "$(LC_ALL=C sort "older/jobs/$1/out"/part-* | tr '\t' , | paste -sd ' ')" = "$2" ]; }
job_is_refused() {
    ! cp "$1.job" newer/jobs/ 2>/dev/null && grep -q upgrade newer/jobs/last-error ||
        fail "$1 beside an older node: $(cat newer/jobs/last-error)"
}

# Calls a function for each line NAME|ROWS|KEYS of its input.
each_job() {
    while IFS='|' read -r job rows keys; do
        printf 'input: /pairs\n%b\n' "$keys" >"$job.job"
        "$1" "$job" "$rows"
    done
}
# The jobs that need the newest level.
each_new_job() {
    each_job "$1" <<'END'
units|a,4 b,2|reduce: @sum\nmemory: 1GiB\ntimeout: 1d
END
}

jobs_beside_older_node() {
    each_job job_gives <<'END'
aggregates|a,1,2,3 b,2,2,2|reduce: @min 2 @avg 2 @max 2
feed|a,4 b,2|feed: files\nmap: cat in/*\nreduce: @sum
repeat|a,400 b,200|reduce: @sum\nthen:\nrepeat: 2\nmap: sed s/$/0/
dialect|a,4 b,2|format: csv\nsep: TAB\nescape: backslash\ntrim: yes\nreduce: @sum
END
    each_new_job job_is_refused
    mkdir newer/blank || fail "mkdir"
    for i in $(seq 8); do printf 'a\n\n' >"newer/blank/narrow$i" && printf 'b,c\n\n' >"newer/blank/wide$i"; done
    printf 'input: /blank\nformat: csv\nsplit: file\nreduce: @count\nevery: 1s\n' >blank.job
    job_gives blank ',8 a,8 b,8'
}

# The incremental job goes on with whichever programs run now.
job_counts_blank_line() { # NUMBER of blank lines by then
    echo >>newer/blank/narrow1
    wait_for 60 job_shows blank ",$1 a,8 b,8" || fail "blank line $1: $(cat newer/jobs/blank/status)"
}
