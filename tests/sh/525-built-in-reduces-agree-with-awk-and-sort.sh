#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: quick. Folders: mr/task
# Each built-in reduce over several map tasks gives what the tools of the shell give on one machine.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
seq 20000 | awk '{ print "u" $1 % 97 "\t" ($1 * 7919) % 10007 / 4 }' >mnt/paid

# Submits a job whose output shall be that of a command, in any order. Jobs run beside each other.
job() { # NAME REDUCE COMMAND...
    printf 'input: /paid\nsplit: 64K\nreduce: %b\n' "$2" >"mnt/jobs/$1.job"
    [ -d "mnt/jobs/$1" ] || fail "$1: $(cat mnt/jobs/last-error)"
    name=$1
    shift 2
    "$@" mnt/paid | LC_ALL=C sort >"$name.want"
}

top_five() { awk '{ n[$1] += $2 } END { for (k in n) printf "%s\t%.2f\n", k, n[k] }' "$1" | sort -k2,2nr | head -n 5; }

job sum '@sum\nreduces: 2' awk '{ n[$1] += $2 } END { for (k in n) printf "%s\t%.2f\n", k, n[k] }'
job min @min awk '!($1 in n) || $2 < n[$1] { n[$1] = $2 } END { for (k in n) print k "\t" n[k] }'
job max @max awk '$2 > n[$1] { n[$1] = $2 } END { for (k in n) print k "\t" n[k] }'
job avg @avg awk '{ n[$1]++; s[$1] += $2 }
                  END { for (k in n) { v = sprintf("%.8f", s[k] / n[k]); sub(/0?0?0?0?0?0?$/, "", v); print k "\t" v } }'
job uniq '@uniq\nreduces: 2' sort -u
job sort '@sort -k2,2n\nreduces: 2' cat
job top '@top 5 @sum' top_five

seq 50 120 | awk '{ print "u" $1 "\tname " $1 }' >mnt/users
printf 'input: /users /paid\nsplit: 64K\nreduces: 2\nreduce: @join -a 1\n' >mnt/jobs/join.job
LC_ALL=C sort mnt/users >users
LC_ALL=C sort mnt/paid | LC_ALL=C join -t "$(printf '\t')" -a 1 users - | LC_ALL=C sort >join.want

for want in *.want; do
    name=${want%.want}
    timeout 60 cat "mnt/jobs/$name/wait" | grep -q '^done' || { cat "mnt/jobs/$name/error"; fail "$name"; }
    LC_ALL=C sort "mnt/jobs/$name/out"/part-* | diff "$want" - || fail "$name differs"
done
LC_ALL=C sort -s -k2,2n mnt/paid >sorted
cat mnt/jobs/sort/out/part-* | cmp - sorted || fail "@sort does not sort"

say "what does not leave the machine is not compressed"
moved=$(awk -F '\t' '$2 == "shuffle-bytes" { print $3 }' mnt/jobs/uniq/counters)
[ "$moved" -gt "$(wc -c <mnt/paid)" ] || fail "only $moved bytes went from map to reduce"
unmount "$T/mnt" || fail "unmount"
