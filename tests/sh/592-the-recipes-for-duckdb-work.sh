#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/task
# The manuals' jobs with DuckDB give what it gives alone. DUCKDB names the program.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
. "$top/tests/lib/recipe.sh"
duckdb=$(command -v "${DUCKDB:-duckdb}") || skip "DuckDB is not installed"
need_fuse
# Root's tasks run as nobody, who may not reach the build directory.
if [ -d "${duckdb%/bin/*}/conda-meta" ]; then
    mkdir bin lib && cp "$duckdb" bin && ldd "$duckdb" | grep -o "/[^ ]*/bin/\.\./lib/[^ ]*" | xargs -r cp -t lib &&
        chmod -R a+rX bin lib || fail "copying DuckDB"
    duckdb=$T/bin/duckdb
fi
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/sales
for i in 1 2 3 4; do
    for format in csv parquet jsonl; do
        echo "copy (select 'city, ' || hash(range, $i) % 20 city, (hash($i, range) % 9999 / 100)::decimal(9, 2) amount
            from range(5000)) to 'mnt/sales/$i.$format' (format ${format%l});"
    done
done | "$duckdb" -bail || fail "the input"
alone() { "$duckdb" -csv -noheader -c "$1" | sort | grep . >want || fail "$1"; }
spec() { recipe "$@" | sed "s|duckdb|$duckdb|"; }

alone "select city, sum(amount), count(*) from 'mnt/sales/*.parquet' group by all"
spec raftfs-tasks.7 parquet | job_expect parquet want
{ spec raftfs-tasks.7 parquet && echo 'split: 4K'; } | job_expect split want
alone "select city, amount::int % 2, sum(amount) from 'mnt/sales/*.parquet' group by all"
{ spec raftfs-tasks.7 parquet | sed '/^reduce/d; s/sum(amount), count(\*)/amount::int % 2 as year, sum(amount) a/' &&
    recipe raftfs-tasks.7 parquet-then; } | job_expect two-columns want
alone "select city, median(amount) from 'mnt/sales/*.csv' group by all"
spec raftfs-job.5 median | job_expect median want
alone "select city, median(amount) from 'mnt/sales/*.jsonl' group by all"
spec raftfs-job.5 median | sed '/^input/s/csv/jsonl/; /^format/s/csv/jsonl to csv/' | job_expect json want
"$duckdb" -csv -c "select 'city, ' || range city, range % 3 land from range(15)" >mnt/cities.csv || fail "the cities"
alone "select land, median(amount) from 'mnt/cities.csv' join 'mnt/sales/*.csv' using (city) group by all"
spec raftfs-tables.7 joined | job_expect joined want

say "the rows from which DuckDB would guess have whole prices, keys like numbers, and no quotes"
rm mnt/sales/*
{ echo city,amount && yes 1.10,500 | head -n 30000 && printf '%s\n' 1.2,1.49 1.20,0.40 '"z, z",2.5'; } >mnt/sales/a.csv
printf '%s\n' 1.10,500.0 1.2,1.49 1.20,0.4 '"z, z",2.5' | sort >want
spec raftfs-job.5 median | job_expect guessed want
printf '%s\n' city,land 1.10,1.10 1.2,1.2 1.20,1.20 '"z, z","z, z"' >mnt/cities.csv
spec raftfs-tables.7 joined | job_expect guessed-joined want

say "only the second Parquet file has cents"
"$duckdb" -c "copy (select 'a' city, 5 amount) to 'mnt/sales/1.parquet';
    copy (select 'a' city, 1.25::double amount) to 'mnt/sales/2.parquet'" || fail "the input"
echo a,6.25,2 >want
spec raftfs-tasks.7 parquet | job_expect types want
unmount "$T/mnt" || fail "unmount"
