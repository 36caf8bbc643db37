#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# builtins.sh - each built-in map and reduce as a job, beside a plain C program that does the same with two
# threads over a local file (builtins.c). Then the memory that a job takes, and one over ten times the input.
# Prints, asserts nothing but that the results are the same. NAME: only what has it in its name.
#
#   sh tests/bench/builtins.sh [MIB] [ROUNDS] [NAME]     default 200 3 and all; an embedded store of one replica
#
# Both write their results to the same disk, and sync them.
. "$(dirname "$0")/../lib/bench.sh"
mib=${1:-200} rounds=${2:-3} only=${3:-}
LC_ALL=C
export LC_ALL
gentext "$mib" >text || skip "gentext: see above; Debian has word lists, e.g. wamerican"
builtins pairs text "$mib" >pairs || fail "pairs"
builtins words text && cat part-* >table || fail "words"
embedded_mount mnt || fail "mount"
cp text pairs table mnt/ || fail "copy"

job() { # NAME LINE...
    name=$1
    shift
    printf '%s\n' "$@" >"$name.job"
    cp "$name.job" mnt/jobs/ && read -r end _ <"mnt/jobs/$name/wait"
    same "$end" "done" "the end of $name"
}
compare() { # NAME 'ARGUMENTS OF THE C PROGRAM' LINE...
    what=$1 with=$2
    shift 2
    case $what in *"$only"*) ;; *) return ;; esac
    for round in $(seq "$rounds"); do
        begin=$(now)
        # shellcheck disable=SC2086
        builtins $with || fail "builtins $with"
        since "$begin" >>plain.times
        begin=$(now)
        job "$what$round" "$@"
        since "$begin" >>job.times
    done
    same "$(builtins digest "mnt/jobs/$what$round/out/"part-*)" "$(builtins digest part-*)" "the result of $what"
    printf '%s\t%s\t%s\n' "$what" "$(sort -g job.times | head -n 1)" "$(sort -g plain.times | head -n 1)" |
        awk -F '\t' '{ printf "%-10s %6.2f s %6.2f s %6.1f\n", $1, $2, $3, $2 / $3 }'
    rm -f ./*.times
}

say "the best of $rounds, $mib MiB: a job, the C program, and how many times as long the job takes"
compare words 'words text' 'input: /text' 'map: @words' 'reduce: @count'
compare grep 'grep text the.*of' 'input: /text' 'map: @grep the.*of'
compare literal 'grep text house' 'input: /text' 'map: @grep house'
compare count 'count pairs' 'input: /pairs' 'reduce: @count'
compare sum 'sum pairs' 'input: /pairs' 'reduce: @sum'
compare min 'min pairs' 'input: /pairs' 'reduce: @min'
compare max 'max pairs' 'input: /pairs' 'reduce: @max'
compare avg 'avg pairs' 'input: /pairs' 'reduce: @avg'
compare top 'top pairs 10' 'input: /pairs' 'reduce: @top 10'
compare uniq 'uniq text' 'input: /text' 'reduce: @uniq'
compare uniqpairs 'uniq pairs' 'input: /pairs' 'reduce: @uniq'
compare sort 'sort text' 'input: /text' 'reduce: @sort'
compare join 'join pairs table' 'input: /table /pairs' 'reduce: @join'

# The node, and its task processes all in all, in MB.
memory() { # NAME LINE...
    case $1 in *"$only"*) ;; *) return ;; esac
    node=$(pgrep -f "^raftfsd .*$T/store")
    echo 5 >"/proc/$node/clear_refs" # forgets the most it had
    begin=$(now)
    job "$@" &
    while kill -0 $! 2>/dev/null; do
        ps -o rss= --ppid "$(pgrep -d , -P "$node" || echo "$node")" | awk '{ n += $1 } END { print n + 0 }'
        sleep 0.05
    done >tasks
    wait $! || exit 1
    awk -v name="$1" -v took="$(since "$begin")" -v tasks="$(sort -n tasks | tail -n 1)" '/VmHWM/ {
        printf "%-12s %6.2f s   node %4.0f MB   tasks %4.0f MB\n", name, took, $2 / 1024, tasks / 1024 }' "/proc/$node/status"
}

say "the most memory, for a tenth of the input and for all of it"
for input in text pairs; do
    head -c $((mib * 104858)) $input | sed '$d' >"mnt/tenth-$input"
done
for part in tenth- ''; do
    memory "${part}grep" "input: /${part}text" 'map: @grep the.*of'
    memory "${part}words" "input: /${part}text" 'map: @words' 'reduce: @count'
    memory "${part}uniq" "input: /${part}pairs" 'reduce: @uniq'
    memory "${part}sort" "input: /${part}pairs" 'reduce: @sort'
done
