# SPDX-License-Identifier: Apache-2.0
# results.sh - what a run of run.sh has found. Sourced by run.sh, which sets $build.
#
# BUILD/TIER.results has a line "RESULT SECONDS NAME" for each test; a shell test adds its CPU seconds. RESULT is
# passed, failed or skipped; or skipped-case for a case of a unit test, which is not counted.
# inventory.py reads these files.
#
#   begin_results TIER             empties that file
#   count NAME STATUS [SECONDS [CPU]]
#                                  adds a test, by its exit status; also from a subshell
#   count_meson LABEL LOG          adds the tests of a JSON log of meson, and prints those that did not pass
#   counted RESULT                 prints how many tests have it
#   took WHAT                      names the time since the last call; also from a subshell
#   print_times, print_counts      the latter fails if a test did, or if none passed

# shellcheck shell=sh disable=SC2154 # run.sh sets it
# The time, and the CPU seconds that the whole machine has used.
clocks() { awk -v now="$(date +%s)" '$1 == "cpu" { printf "%s %d\n", now, ($2 + $3 + $4 + $7 + $8) / 100 }' /proc/stat; }
began=$(clocks)

begin_results() {
    results=$build/$1.results
    : >"$results"
    echo "$began" >"$results.times"
}

count() {
    case $2 in
    0) echo "passed ${3:-0} $1${4:+ $4}" ;;
    77) echo "skipped ${3:-0} $1${4:+ $4}" ;;
    *) echo "failed ${3:-0} $1${4:+ $4}" ;;
    esac >>"$results"
}

count_meson() {
    jq -r --arg kind "$1" '
        "\($kind):\(.name | sub(".* / "; ""))" as $name |
        "\({OK: "passed", EXPECTEDFAIL: "passed", SKIP: "skipped"}[.result] // "failed") \(.duration | round) \($name)",
        ([.stdout + .stderr | strings | scan("\\[  SKIPPED \\] (\\w+)\n")[0]] | unique[] | "skipped-case 0 \($name)/\(.)")
        ' "$2" | tee -a "$results" | awk '$1 == "failed" { print "FAIL " $3 } $1 == "skipped" { print "skip " $3 }'
}

counted() { grep -c "^$1 " "$results"; }

took() { echo "$(clocks) $1" >>"$results.times"; }

print_times() {
    awk '{ seconds = $1 - now; cpu = $2 - used; now = $1; used = $2; sub(/^[0-9]+ [0-9]+/, "") }
        NR > 1 { all = all "," $0 " " seconds " s (CPU " cpu ")" }
        END { print "took:" substr(all, 2) "; the slowest tests, with seconds and CPU seconds:" }' "$results.times"
    cut -d ' ' -f 2- "$results" | sort -rn | head -n 10
}

print_counts() {
    [ "$(counted skipped-case)" = 0 ] ||
        echo "$(counted skipped-case) single cases of unit tests were skipped: grep skipped-case $results"
    awk '$1 == "failed" { names = names " " $3 } END { if (names) print "failed:" names }' "$results"
    echo "$(counted passed) passed, $(counted failed) failed, $(counted skipped) skipped"
    [ "$(counted failed)" = 0 ] && [ "$(counted passed)" != 0 ]
}
