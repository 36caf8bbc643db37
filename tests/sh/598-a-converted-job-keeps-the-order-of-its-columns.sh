#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: mr/service
# Incremental jobs of 0.3.0 give the results of new jobs once they are converted, but keep the order of their columns.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_release abe2c656
previous=$released
need_release 8a6a4542
PATH=$released
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"

result() { cat "mnt/jobs/$1"/out/part-* 2>/dev/null | sort -u; }
gives() { [ "$(result "$1" | xargs)" = "$2" ]; }
is_like_new() { [ -n "$(result "$1")" ] && [ "$(result "$1")" = "$(result "new-$1")" ]; }
table_job() { # NAME INPUT KEYS
    printf 'input: %s\nformat: csv\nheader: yes\nevery: 100ms\n%b\n' "$2" "$3" >spec && job_run "$1" <spec
}
quoted='command numbers sorted sum joined rest'
quoted_jobs() { # PREFIX
    table_job "${1}command" /people 'map: cut -d, -f1,2'
    table_job "${1}numbers" /people 'out-header: yes\nmap: @select 1 2'
    table_job "${1}sorted" /people 'out-header: yes\nreduce: @sort'
    table_job "${1}sum" /people 'out-header: yes\nmap: @select 2 3\nreduce: @sum'
    table_job "${1}joined" '/people /ages' 'out-header: yes\nreduce: @join 1'
    table_job "${1}rest" /people 'out-header: yes\nmap: @select name *'
}
restart() { # PATH
    unmount "$T/mnt" || fail "unmount"
    node_end 1
    PATH=$1
    node_start 1
    ctl health --wait=60s >/dev/null 2>&1 || fail "health"
    cluster_mount "$T/mnt" || fail "mount"
}

mkdir mnt/people mnt/ages mnt/prices || fail "mkdir"
printf '"name", "city", "n"\nann, rome, 1\nbob, oslo, 2\n' >mnt/people/a
printf '"name", "age"\nann, 30\nbob, 40\n' >mnt/ages/a
printf 'id,price\n1,10\n' >mnt/prices/second
# The old release lists this input once more right away, and then not again, so it misses the next file.
printf 'input: /prices\nformat: csv\nheader: yes\nevery: 1h\nmap: cut -d, -f1\n' >spec && job_run ids <spec
quoted_jobs ''
printf 'price,id\n20,2\n' >mnt/prices/first

restart "$previous"
ctl upgrade hold >/dev/null 2>&1 || fail "hold"
restart "$present"
wait_for 60 gives ids '1 2' || fail "ids: $(result ids)"
quoted_jobs new-
for job in $quoted; do
    wait_for 60 is_like_new "$job" || fail "$job: $(cat "mnt/jobs/$job/error") $(result "$job")"
done

restart "$previous"
printf '"name", "city", "n"\nann, bern, 4\n' >mnt/b && mv mnt/b mnt/people/b || fail "write"
has_new_row() { result "$1" | grep -q bern && is_like_new "$1"; }
for job in $quoted; do
    wait_for 60 has_new_row "$job" || fail "$job after going back: $(cat "mnt/jobs/$job/error") $(result "$job")"
done
unmount "$T/mnt" || fail "unmount"
