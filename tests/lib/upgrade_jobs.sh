# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# upgrade_jobs.sh - jobs on tables for sh/801, submitted on its mount `newer`.

job_gives() { # NAME ROWS
    cp "$1.job" newer/jobs/ || fail "$1: $(cat newer/jobs/last-error)"
    timeout 60 cat "newer/jobs/$1/wait" >/dev/null || fail "$1: $(cat "newer/jobs/$1/status")"
    job_shows "$1" "$2" || fail "$1 gives $(cat "newer/jobs/$1/out"/part-*)"
}
job_shows() { [ "$(LC_ALL=C sort "newer/jobs/$1/out"/part-* | tr '\t' , | paste -sd ' ')" = "$2" ]; }

# Calls a function with the name and the rows of each job that needs level 7.
each_new_job() {
    while IFS='|' read -r job rows keys; do
        printf 'input: /pairs\n%b\n' "$keys" >"$job.job"
        "$1" "$job" "$rows"
    done <<'END'
aggregates|a,1,2,3 b,2,2,2|reduce: @min 2 @avg 2 @max 2
feed|a,4 b,2|feed: files\nmap: cat in/*\nreduce: @sum
repeat|a,400 b,200|reduce: @sum\nthen:\nrepeat: 2\nmap: sed s/$/0/
comment|a,4|comment: b\nreduce: @sum
title|a,3 b,2|skip-lines: 1\nreduce: @sum
dialect|a,4 b,2|format: csv\nsep: TAB\nescape: backslash\ntrim: yes\nreduce: @sum
spelling|a,4 b,2|reduce: @SUM # by key
END
}
job_is_refused() {
    ! cp "$1.job" newer/jobs/ 2>/dev/null && grep -q upgrade newer/jobs/last-error ||
        fail "$1 beside an older node: $(cat newer/jobs/last-error)"
}

jobs_beside_older_node() { # ITS-LEVEL
    if [ "$1" -lt 7 ]; then each_new_job job_is_refused; else each_new_job job_gives; fi
    [ "$1" -ge 5 ] || return 0
    mkdir newer/blank || fail "mkdir"
    for i in $(seq 8); do printf 'a\n\n' >"newer/blank/narrow$i" && printf 'b,c\n\n' >"newer/blank/wide$i"; done
    printf 'input: /blank\nformat: csv\nsplit: file\nreduce: @count\nevery: 1s\n' >blank.job
    case $1 in
    5) job_gives blank ',16 a,8 b,8' ;;
    6) job_gives blank 'a,8 b,8' ;;
    *) job_gives blank ',8 a,8 b,8' ;;
    esac
}

jobs_after_upgrade() { # FORMER-LEVEL
    [ "$1" -ge 7 ] || each_new_job job_gives
    [ "$1" -ge 5 ] || return 0
    echo >>newer/blank/narrow1
    wait_for 60 job_shows blank ',9 a,8 b,8' || fail "blank lines after the upgrade: $(cat newer/jobs/blank/status)"
    echo kill >newer/jobs/blank/ctl || fail "kill"
}
