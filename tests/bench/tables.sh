#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# tables.sh - everyday tasks on tables, as jobs on a warm private store, beside DuckDB and mawk
# on local files. Then each job on a tenth of the input, and the memory of its tasks. Prints times; asserts that the
# answers are the same, and that no task exceeds its `memory`.
#
#   sh tests/bench/tables.sh [TASK...]     with built-ins: sum top json join distinct stations groups shuffle
#                                          with DuckDB as the command: q1 parquet
#
#   MB=1000         the size of each input
#   ROUNDS=3        the best of so many runs counts; mawk runs once
#   DATA=DIR        keeps the generated input there for the next run
#   DUCKDB=PROGRAM  default: duckdb on PATH; without it, or with DUCKDB=none, its column is skipped
#   MAWK=PROGRAM    the same for mawk
#   SCALE=no        skips the second part
#
# All three write their results to the same disk and sync them. CPU seconds of a job are those of raftfsd and its tasks.
. "$(dirname "$0")/../lib/bench.sh"
mb=${MB:-1000} rounds=${ROUNDS:-3} data=${DATA:-$T/data} memory_mb=64
duckdb=$(command -v "${DUCKDB:-duckdb}") mawk=$(command -v "${MAWK:-mawk}")
[ $# -gt 0 ] || set -- sum top json join distinct stations groups shuffle ${duckdb:+q1 parquet}
LC_ALL=C
export LC_ALL

# Sets the task's input files, its spec, and the same for DuckDB and mawk. $1: the directory of the input in the store.
# mawk does not know CSV or JSON: its programs rely on where this input has quotes. It sits out tasks without one.
# shellcheck disable=SC2016
describe() { # DIRECTORY TASK
    awk=
    case $2 in
    sum)
        files=sales.csv
        spec="input: $1/sales.csv
format: csv
header: yes
where: amount > 0
map: @select country,city amount
reduce: @sum"
        sql="copy (select country, city, sum(amount) from read_csv('sales.csv', types = {'amount': 'decimal(18, 2)'})
            where amount > 0 group by all) to '$T/answer' (header false)"
        awk='BEGIN { FS = "," } NR > 1 && $NF > 0 { s[$4 "," $5] += $NF } END { for (k in s) printf "%s,%.2f\n", k, s[k] }'
        ;;
    top)
        files=access.log
        spec="input: $1/access.log
sep: BLANKS
map: @select 7
reduce: @top 7"
        sql="copy (select split_part(column5, ' ', 2), count(*) n from read_csv('access.log', delim = ' ', header = false,
            all_varchar = true) group by all order by n desc limit 7) to '$T/answer' (header false, delim '\t')"
        awk='{ n[$7]++ } END { for (k in n) print k "\t" n[k] | "sort -k2,2nr | sed -n 1,7p" }'
        ;;
    json)
        files=events.jsonl
        spec="input: $1/events.jsonl
format: jsonl
map: @select .user.country
reduce: @count"
        sql="copy (select e.user.country, count(*) from read_ndjson('events.jsonl') e group by all)
            to '$T/answer' (header false, delim '\t')"
        awk='BEGIN { FS = "\"" } { n[$18]++ } END { for (k in n) print k "\t" n[k] }'
        ;;
    join)
        files='customers.csv sales.csv'
        spec="input: $1/customers.csv $1/sales.csv
format: csv
header: yes
reduce: @join id=customer"
        sql="copy (select c.*, s.* exclude (customer) from read_csv('customers.csv', all_varchar = true) c
            join read_csv('sales.csv', all_varchar = true) s on id = customer) to '$T/answer' (header false)"
        awk='BEGIN { FS = "," } FNR == 1 { next } NR == FNR { c[$1] = $0; next }
            $3 in c { print c[$3] "," $1 "," $2 substr($0, length($1 $2 $3) + 3) }'
        ;;
    distinct)
        files=sales.csv
        spec="input: $1/sales.csv
format: csv
header: yes
map: @select time:1-10 customer
reduce: @distinct"
        sql="copy (select time::date, count(distinct customer) from 'sales.csv' group by all) to '$T/answer' (header false)"
        awk='BEGIN { FS = "," } NR > 1 { d = substr($2, 1, 10); if (!seen[d, $3]++) n[d]++ } END { for (d in n) print d "," n[d] }'
        ;;
    stations)
        files=stations.txt
        spec="input: $1/stations.txt
sep: ;
reduce: @min 2 @avg 2 @max 2"
        sql="copy (select station, min(t), round(avg(t), 7), max(t) from read_csv('stations.txt', delim = ';', header = false,
            columns = {'station': 'text', 't': 'decimal(4, 1)'}) group by all) to '$T/answer' (header false, delim ';')"
        ;;
    groups)
        files=groups.csv
        spec="input: $1/groups.csv
format: csv
header: yes
map: @select id1,id2,id3,id4,id5,id6
reduce: @sum v3 @count"
        sql="copy (select id1, id2, id3, id4, id5, id6, sum(v3), count(*)
            from read_csv('groups.csv', types = {'v3': 'decimal(18, 6)'}) group by all) to '$T/answer' (header false)"
        ;;
    shuffle)
        files='orders.csv payments.csv'
        spec="input: $1/orders.csv $1/payments.csv
format: csv
header: yes
reduce: @join id"
        sql="copy (from read_csv('orders.csv', all_varchar = true) o join read_csv('payments.csv', all_varchar = true) p
            using (id)) to '$T/answer' (header false)"
        ;;
    q1) describe_q1 "$1" lineitem.csv "read_csv('in/*.csv', $money)" "read_csv('lineitem.csv', $money)" ;;
    parquet) describe_q1 "$1" lineitem "'in/*.parquet'" "'lineitem/*.parquet'" ;;
    *) fail "unknown task $2" ;;
    esac
}

# Query 1 of TPC-H. The maps add up their rows, and the reduce adds up these sums and divides.
money="types = {'price': 'decimal(15, 2)', 'discount': 'decimal(15, 2)', 'tax': 'decimal(15, 2)'}"
describe_q1() { # DIRECTORY FILES TABLE-OF-A-TASK LOCAL-TABLE
    [ -n "$duckdb" ] || fail "this task needs DuckDB"
    files=$2
    sums="select returnflag, linestatus, sum(quantity) q, sum(price) p, sum(price * (1 - discount)) net,
        sum(price * (1 - discount) * (1 + tax)) gross, sum(discount) d, count(*) n"
    shipped="where shipdate <= date '1998-09-02' group by all"
    totals="select returnflag, linestatus, sum(q), sum(p), sum(net), sum(gross), round(sum(q) / sum(n), 4),
        round(sum(p) / sum(n), 4), round(sum(d) / sum(n), 4), sum(n)"
    spec="input: $1/$2
format: csv
header: yes
feed: files
out-header: no
reduces: 1
map: $duckdb -csv -c \"set threads = \$MR_THREADS; $sums from $3 $shipped\"
reduce: $duckdb -csv -c \"$totals from read_csv('in/*.csv', types = {'p': 'decimal(38, 2)', 'net': 'decimal(38, 4)',
        'gross': 'decimal(38, 6)', 'd': 'decimal(38, 2)'}) group by all\""
    sql="copy ($totals from ($sums from $4 $shipped) group by all) to '$T/answer' (header false)"
}

# The directory lineitem has the rows of lineitem.csv in 64 Parquet files.
generate() { # FILE MB PATH
    [ "$1" = lineitem ] || { tables "$1" "$2" >"$3"; return; }
    mkdir "$3" && tables lineitem.csv "$2" >rows.csv && {
        echo "create table t as from read_csv('rows.csv', $money);"
        for i in $(seq 0 63); do
            echo "copy (from t where rowid * 64 // (select count(*) from t) = $i) to '$3/$i.parquet';"
        done
    } | "$duckdb" -bail && rm rows.csv
}

# Generates the task's input of this size, and copies it to the store.
prepare() { # MB TASK
    describe "/$1" "$2"
    mkdir -p "$data/$1" "mnt/$1"
    for file in $files; do
        [ -e "$data/$1/$file" ] || { generate "$file" "$1" "$data/$1/new" && mv "$data/$1/new" "$data/$1/$file"; } ||
            fail "generating $file"
        [ -e "mnt/$1/$file" ] || cp -r "$data/$1/$file" "mnt/$1/" || fail "copying $file"
    done
}

run_job() { # [LINE]
    printf '%s\nkeep: 0\n%s\n' "$spec" "${1:-}" >j.job
    cp j.job mnt/jobs/ || fail "$(cat mnt/jobs/last-error)"
    read -r end _ <mnt/jobs/j/wait
    [ "$end" = "done" ] || fail "$(cat mnt/jobs/j/error)"
}
run_duckdb() { (cd "$data/$mb" && "$duckdb" -c "set preserve_insertion_order = false; $sql") && sync answer; }
# shellcheck disable=SC2086
run_mawk() { (cd "$data/$mb" && "$mawk" "$awk" $files) >answer && sync answer; }

# In clock ticks: of the node and its ended tasks, and of this shell's ended children.
ticks() { cat "/proc/$node/stat" "/proc/$$/stat" | awk '{ n += $14 + $15 + $16 + $17 } END { print n }'; }

# Prints the wall and CPU seconds of the fastest run.
best() { # ROUNDS COMMAND
    for _ in $(seq "$1"); do
        rm -rf answer mnt/jobs/j
        sync
        before=$(ticks) begin=$(now)
        "$2" || fail "$2"
        echo "$(since "$begin") $(($(ticks) - before))"
    done >runs
    sort -g runs | awk -v hz="$(getconf CLK_TCK)" 'NR == 1 { print $1, $2 / hz }'
}

embedded_mount mnt || fail "mount"
node=$(pgrep -of "^raftfsd .*$T/store")

say "$mb MB on $(nproc) cores, the best of $rounds: wall and CPU seconds, and the job's over DuckDB's"
printf '%-9s %15s %15s %15s %14s\n' task raftfs DuckDB mawk ratio
for task; do
    prepare "$mb" "$task"
    best "$rounds" run_job >"$task.job.time"
    want=$(builtins digest mnt/jobs/j/out/part-*)
    echo - - | tee duckdb.time >mawk.time
    for peer in ${duckdb:+duckdb} ${mawk:+${awk:+mawk}}; do
        best "$([ "$peer" = mawk ] && echo 1 || echo "$rounds")" "run_$peer" >"$peer.time"
        same "$(builtins digest answer)" "$want" "the answer of $peer to $task"
    done
    paste "$task.job.time" duckdb.time mawk.time | awk -v task="$task" '
        function f(x) { return x == "-" ? x : sprintf("%.2f", x) }
        function ratio(x, y) { return y + 0 ? f(x / y) : "-" }
        { printf "%-9s %8s %6s %8s %6s %8s %6s %7s %6s\n", task, f($1), f($2), f($3), f($4), f($5), f($6), ratio($1, $3), ratio($2, $4) }'
done
[ "${SCALE:-}" != no ] || exit 0

# The highest peak of resident memory among the job's task processes, in MiB, sampled while it runs. 0: the job
# was too short for that.
peak_memory() {
    run_job "memory: ${memory_mb}M" &
    while kill -0 $! 2>/dev/null; do
        for pid in $(pgrep -P "$(pgrep -d , -P "$node")"); do cat "/proc/$pid/status" 2>/dev/null; done
        sleep 0.02
    done >peaks
    wait $! || exit 1
    awk '/^VmHWM/ && $2 > most { most = $2 } END { printf "%d\n", most / 1024 }' peaks
}

say "wall seconds for a tenth and for all of the input, their ratio, and the largest task with memory: ${memory_mb}M"
for task; do
    case $task in q1 | parquet) continue ;; esac # DuckDB needs more memory
    prepare $((mb / 10)) "$task"
    best "$rounds" run_job >tenth.time
    describe "/$mb" "$task"
    peak_memory >peak
    paste tenth.time "$task.job.time" peak |
        awk -v task="$task" '{ printf "%-9s %8.2f %8.2f %7.1f %6d MiB\n", task, $1, $3, $3 / $1, $5 }'
    [ "$(cat peak)" -le $memory_mb ] || fail "a task of $task has exceeded its memory"
done
