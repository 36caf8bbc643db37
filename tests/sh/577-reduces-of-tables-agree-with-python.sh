#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/table
# The calculating built-ins, @distinct, @join with and without a shuffle, and header rows, on random CSV files
# (lib/table_jobs.py). Then what is refused, and sort -g, -h and -u beside sort(1).
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
seed=$RAFTFS_SEED
say "RAFTFS_SEED=$seed"
embedded_mount "$T/mnt" || fail "mount"
python3 "$top/tests/lib/table_jobs.py" mnt "$seed" || fail "a result differs from Python's"

run() { # NAME LINE...; prints the result, or why there is none
    name=$1
    shift
    printf '%s\n' "$@" >"$name.job"
    cp "$name.job" mnt/jobs/ 2>/dev/null || { cat mnt/jobs/last-error && return; }
    if grep -q '^done' "mnt/jobs/$name/wait"; then cat "mnt/jobs/$name/out"/part-*; else cat "mnt/jobs/$name/error"; fi
}
says() { # TEXT NAME LINE...
    want=$1
    shift
    run "$@" >said
    grep -qF -- "$want" said || fail "$1 does not say: $want; but: $(cat said)"
}

say "CSV as spreadsheets write it is joined by its first column, also by raftfs-run"
printf '"7","Doe, J"\r\n8,Roe\r\n9,Poe\r\n' >mnt/a.csv
printf '7,pen,1\r\n8,cup,2\r\n' >mnt/b.csv
want=$(printf '7,"Doe, J",pen,1\n8,Roe,cup,2\n9,Poe,,')
same "$(run first 'input: /a.csv /b.csv' 'format: csv' 'reduce: @join -a 1')" "$want" "the join"
same "$(cd mnt && "$bin/mr/local/raftfs-run" ../first.job)" "$want" "the join of raftfs-run"

say "JSON Lines are joined by their members, and a command's result gets the given header"
printf '{"id":7,"name":"a\\tb"}\n' >mnt/a.jsonl
printf '{"user":{"id":7},"ms":5}\n' >mnt/b.jsonl
same "$(run json 'input: /a.jsonl /b.jsonl' 'format: jsonl' 'reduce: @join .id .name = .user.id .ms' 'out-header: yes')" \
    "$(printf 'id\tname\tms\n7\ta\\tb\t5')" "the join of JSON"
same "$(run command 'input: /b.csv' 'map: wc -l' 'out-columns: lines')" "$(printf 'lines\n2')" "the header of a command"

say "decimal commas are read and written"
printf 'k;v\na;1,5\na;2,25\n' >mnt/comma.csv
same "$(run comma 'input: /comma.csv' 'format: csv' 'sep: ;' 'header: yes' 'decimal: comma' 'map: @select k v' 'reduce: @sum')" \
    'a;3,75' "the sum"

say "decimal commas and exponents are sorted by value, and an empty key gives a grand total"
printf 'k;v\na;1,50\nb;1,25\nc;1,75\nd;2e-05\n' >mnt/sort.csv
commas=$(printf 'format: csv\nsep: ;\ndecimal: comma')
order() { run "$1" 'input: /sort.csv' "$commas" 'header: yes' 'map: @select k v' "$2" | cut -c1 | tr -d '\n'; }
same "$(order by-n 'reduce: @sort -k2,2nr')" cabd "sort -n"
same "$(order by-g "$(printf 'reduce: @sum\nthen:\n%s\nreduce: @sort -k2,2gr' "$commas")")" cabd "sort -g of sums"
same "$(run total 'input: /comma.csv' "$commas" 'header: yes' 'map: @select v:999- v' 'reduce: @sum')" ';3,75' "the total"
printf 'a;1.234,5\n' >mnt/points.csv
says 'a number has a point' points 'input: /points.csv' "$commas" 'reduce: @sort -k2,2n'

say "@select - gives a grand total"
total() { run "$1" 'input: /comma.csv' "$commas" 'header: yes' "map: @select $2" "reduce: $3" "${4:-}"; }
same "$(total all '- v' @sum 'out-header: yes')" "$(printf 'sum_v\n3,75')" "the sum"
same "$(total keys '- k,v' @distinct)" '1;2' "the numbers of different values"
same "$(total none - @count 'where: v > 9')" 0 "the number of no rows"
same "$(run records 'input: /a.jsonl /b.jsonl' 'format: jsonl' 'map: @select -' 'reduce: @count')" 2 "the number of records"
says 'makes one total' sorted 'input: /b.csv' 'map: @select - 1' 'reduce: @sort'

say "what would give a wrong table is refused"
printf 'id,name,more\n1,a,b\n' >mnt/users/2.csv
says '/users/2.csv has no column "region"' other 'input: /users /orders' 'format: csv' 'header: yes' 'reduce: @join id=user'
says 'did you mean "user"' typo 'input: /users /orders' 'format: csv' 'header: yes' 'reduce: @join id=usr'
says 'no column "amout"' where 'input: /users/0.csv /orders' 'format: csv' 'header: yes' 'where: amout > 0' 'reduce: @join id=user'
says 'without their partners' outer 'input: /users/0.csv /orders' 'format: csv' 'header: yes' 'where: name = a' 'reduce: @join -a 2 id=user'
says 'the result has 2 columns' names 'input: /b.csv' 'format: csv' 'map: @select 1' 'reduce: @count' 'out-columns: a,b,c'

say "sort -g, -h and -u order several parts as sort(1) does"
awk -v seed="$seed" 'BEGIN { srand(seed); for (i = 0; i < 3000; i++)
    printf "%d\t%.2g\t%d%s\n", i, (rand() - 0.5) * 10 ^ int(rand() * 40 - 20), rand() * 30, substr("KMG", int(rand() * 4) + 1, 1) }' >mnt/numbers
for options in -k2,2g '-k3,3hr -k2,2g' '-u -k3,3h' '-u -k2,2gr'; do
    run sorted 'input: /numbers' 'split: 16K' 'reduces: 3' "reduce: @sort $options" >got
    # shellcheck disable=SC2086
    LC_ALL=C sort -s -t "$(printf '\t')" $options mnt/numbers | cmp - got || fail "@sort $options"
done
unmount "$T/mnt" || fail "unmount"
