#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# groups.sh - what it costs to spread the shards over 1, 2, 4 and 8 groups on three nodes: puts of 256
# bytes and creates of small files per second, CPU, log syncs, and frames and messages of raft of all
# nodes for each, and a rename between directories of different groups against one within a directory.
# Last, the puts again with one node as the leader of all eight groups, as it is of one. Prints, asserts
# nothing. Two cores: the sum is bounded by the machine, so look at the costs.
#
#   sh tests/bench/groups.sh [CLIENTS] [SECONDS] [FILES]    default 64 4 1000
groups=0 # they are made here
. "$(dirname "$0")/../lib/bench.sh"
clients=${1:-64}
seconds=${2:-4}
files=${3:-1000}
cluster_start 3
cluster_mount m || fail "mount"

cpu_ticks() { for pid in $nodes; do cut -d ' ' -f 14,15 "/proc/$pid/stat"; done | awk '{ n += $1 + $2 } END { print n }'; }
sum() { ctl status --json | jq "[.nodes[].counters | to_entries[] | select(.key | test(\"$1\")) | .value] | add"; }
note() { c0=$(cpu_ticks) s0=$(sum '^log_syncs$') f0=$(sum '^raft_frames_sent$') m0=$(sum '^sent_'); }
cost() { # OPS: per operation, of all nodes together
    awk -v n="$1" -v c="$(($(cpu_ticks) - c0))" -v s="$(($(sum '^log_syncs$') - s0))" \
        -v f="$(($(sum '^raft_frames_sent$') - f0))" -v m="$(($(sum '^sent_') - m0))" \
        -v hz="$(getconf CLK_TCK)" \
        'BEGIN { printf "%.1f us CPU, %.3f syncs, %.3f raft frames with %.3f messages for each\n",
            c * 1e6 / hz / n, s / n, f / n, m / n }'
}
puts() { # WHAT
    note
    kvbench "$T/cluster/client.conf" put "$clients" "$seconds" 256 8 >out
    printf '%s: puts/s %s, p50 %s us, p99 %s us; ' "$1" "$(cut -f 2 out)" "$(cut -f 3 out)" "$(cut -f 4 out)"
    cost "$(cut -f 8 out)"
}
# Four processes, each in its own directories a and b, run this Perl statement for their share of the
# files, whose numbers are in $_. Prints the seconds.
each_file() { # STATEMENT
    begin=$(now)
    seq 4 | xargs -P 4 -I @ perl -e "chdir 'm/@' or die; for (1 .. $files / 4) { $1 or die \$! }" || fail "$1"
    since "$begin"
}
leads() { ctl leader move --group "$1" n1 >moved; }

made=0
for groups in 1 2 4 8; do
    ctl --timeout 60 group create --count $((groups - made)) >/dev/null || fail "group create"
    # shellcheck disable=SC2046
    ctl --timeout 120 group join $(seq $((made + 1)) "$groups") >joined || fail "group join: $(cat joined)"
    made=$groups
    puts "$groups groups"
    for i in 1 2 3 4; do mkdir -p "m/$i/a" "m/$i/b" || fail "mkdir"; done
    note
    created=$(each_file 'open F, ">a/$_" and close F')
    awk -v g="$groups" -v n="$files" -v s="$created" 'BEGIN { printf "%s groups: creates/s %.0f; ", g, n / s }'
    cost "$files"
    within=$(each_file 'rename "a/$_", "a/new$_"') between=$(each_file 'rename "a/new$_", "b/$_"')
    awk -v g="$groups" -v n=$((files / 4)) -v a="$within" -v b="$between" 'BEGIN {
        printf "%s groups: mean rename %.0f us, between directories %.0f us (%.2f times)\n", g,
            a * 1e6 / n, b * 1e6 / n, b / a }'
    rm -rf m/*
done
for gid in $(seq "$groups"); do wait_for 20 leads "$gid" || fail "leader move: $(cat moved)"; done
puts "$groups groups, n1 leads all"
