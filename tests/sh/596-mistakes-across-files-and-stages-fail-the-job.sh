#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/table mr/spec
# Mistakes that no single file or stage shows fail the job, and the remedy in the error gives the right result.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"

run() { # LINE...; prints the result in one line, or why there is none
    printf '%s\n' "$@" >j.job
    cp j.job mnt/jobs/ 2>/dev/null || { cat mnt/jobs/last-error && return; }
    if grep -q '^done' mnt/jobs/j/wait; then cat mnt/jobs/j/out/part-* | tr '\t\n' '= '; else cat mnt/jobs/j/error; fi
}
says() { # TEXT LINE...
    want=$1
    shift
    run "$@" >said
    grep -qF -- "$want" said || fail "$* does not say: $want; but: $(cat said)"
}

say "a later stage names a field that its lines do not have"
printf 'a;5\nb;100\na;1\n' >mnt/lines
sums=$(printf 'input: /lines\nsep: ;\nreduce: @sum\nthen:')
for reads in 'reduce: @sort -k2,2nr' 'map: @select 2' 'reduce: @sum'; do
    says 'set sep in each stage' "$sums" "$reads"
done
same "$(run "$sums" 'sep: ;' 'reduce: @sort -k2,2nr')" 'b;100 a;6 ' "with sep"
same "$(run "$sums" 'reduce: @sort -r')" 'b;100 a;6 ' "whole lines"
same "$(run "$sums" 'reduce: @count')" 'a;6=1 b;100=1 ' "counted lines"
grep -q '^note .*stage 2: .*set sep' mnt/jobs/j/status || fail "no note: $(cat mnt/jobs/j/status)"
says 'no field 3' "$sums" 'sep: ;' 'reduce: @sort -k3,3n'
says 'write sep: SPACE' 'input: /lines' "map: tr ';' ' '" then: 'reduce: @sort -k2,2n'
same "$(run 'input: /lines' "map: tr ';' ' '" then: 'sep: SPACE' 'reduce: @sort -k2,2n')" 'a 1 a 5 b 100 ' "after a command"

say "a numbered column has moved in a file that submission does not read"
mkdir mnt/many
for i in $(seq 10 28); do printf 'k,n,price\npen,1,50\n' >"mnt/many/$i"; done
printf 'k,price,n\npen,50,1\n' >mnt/many/14
printf 'item,quantity,price\npen,1,50\n' >mnt/renamed
csv=$(printf 'format: csv\nheader: yes\nsplit: file')
moved='/many/14:1: "price" is column 2 here, but column 3 in /many/10'
says "$moved" 'input: /many /renamed' "$csv" 'map: @select 1 2' 'reduce: @sum'
says "$moved" 'input: /many /renamed' "$csv" 'where: 2 > 1' 'map: cat'
says 'is column 2 here, but column 3' 'input: /many /renamed' "$csv" 'reduce: @join 1 2 = 1 3'
same "$(run 'input: /many' "$csv" 'map: @select 1 n' 'reduce: @sum')" 'pen,19 ' "by name"
same "$(run 'input: /many/10 /renamed' "$csv" 'map: @select 1 2' 'reduce: @sum')" 'pen,2 ' "other names"
same "$(run 'input: /many/10 /renamed' "$csv" 'where: 2 > 0' 'map: wc -l')" '1 1 ' "the runs of a command"

say "the first pattern of a join takes the files of both sides"
printf '7\tpen\n9\tink\n' >mnt/may.tsv
printf '7\tann\n' >mnt/users.tsv
says 'for side 2' 'input: /*.tsv /users.tsv' 'reduce: @join -v 1'
says 'for side 2' 'input: /*.tsv /user*' 'reduce: @join 1'
says 'needs a second input' 'input: /*.tsv' 'reduce: @join'
same "$(run 'input: /users.tsv /*.tsv' 'reduce: @join -v 2')" '9=ink ' "swapped sides"

say "a field that holds JSON is read by the next stage"
printf '%s\n' '{"a":{"b":"\"\u00e4\""}}' >mnt/nested
same "$(run 'input: /nested' 'format: jsonl' 'map: @select .a' then: 'format: jsonl' 'map: @select .b')" '"ä" ' "the member"
