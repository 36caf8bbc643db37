# SPDX-License-Identifier: Apache-2.0
# jobs.sh - for shell tests that run jobs in the mount $T/mnt.

# shellcheck shell=sh
# Submits the spec on standard input, and waits for its first result.
job_run() { # NAME
    cat >"$1.job"
    cp "$1.job" mnt/jobs/ || fail "$1: $(cat mnt/jobs/last-error)"
    timeout 100 cat "mnt/jobs/$1/wait" | grep -Eq '^(done|kept)' || fail "$1: $(cat "mnt/jobs/$1/error")"
}
job_gives() { sort "mnt/jobs/$1"/out/part-* | cmp - "$2"; } # NAME SORTED-FILE
# The same job must give these lines in the cluster and in raftfs-run.
job_expect() { # NAME SORTED-FILE
    job_run "$1"
    job_gives "$@" || fail "$1 gives $(head -n 5 "mnt/jobs/$1"/out/part-*)"
    # shellcheck disable=SC2154 # of sh/lib.sh
    "$bin/mr/local/raftfs-run" -m mnt "$1.job" | sort | cmp - "$2" || fail "$1 in raftfs-run"
}
# The spec on standard input must fail with this text, in the cluster and in raftfs-run.
job_fails_with() { # NAME TEXT
    cat >"$1.job"
    cp "$1.job" mnt/jobs/ || fail "$1: $(cat mnt/jobs/last-error)"
    timeout 100 cat "mnt/jobs/$1/wait" | grep -q ^failed || fail "$1 has not failed"
    grep -qF -- "$2" "mnt/jobs/$1/error" || fail "$1: $(cat "mnt/jobs/$1/error")"
    expect_fail "$bin/mr/local/raftfs-run" -m mnt "$1.job" -- "$2"
}
word_count() { printf 'input: /in\nmap: @words\nreduce: %s\n' "$1"; } # REDUCE
wait_says() { # JOB-DIRECTORY PATTERN
    timeout 100 cat "$1/wait" >said 2>&1
    grep -q "^$2" said || fail "$1/wait says: $(cat said)"
}
