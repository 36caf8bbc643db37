#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/spec
# A job without `exact_tables` gets no task done by new workers until a new coordinator converts it, which lasts after going back.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_release abe2c656
PATH=$released
cluster_start 3
ctl health --wait=60s >/dev/null && ctl upgrade hold >/dev/null 2>&1 || fail "hold"
cluster_mount "$T/mnt" || fail "mount"
gives() { [ "$(cat mnt/jobs/x/out/part-* 2>/dev/null | sort | xargs)" = "$1" ]; }
is_exact() { gives ",$added a,$((added + 1))"; }
# More tasks at once than one node takes, each with a blank row.
added=0
add() {
    mkdir mnt/new || fail "mkdir"
    for file in 1 2 3 4 5 6 7 8; do
        printf 'k\na\n\n' >"mnt/new/$file" || fail "write"
    done
    mv mnt/new "mnt/in/$added" || fail "mv"
    added=$((added + 8))
}
restart() { # NODE PATH
    node_end "$1"
    PATH=$2
    node_start_and_meet "$1"
}

mkdir -p mnt/in/first && printf 'k\na\n' >mnt/in/first/1 || fail "write"
job_run x <<END
input: /in/*/*
format: csv
header: yes
split: file
map: @select k
reduce: @count
every: 100ms
END
# The flag is the fourth byte of the job's record.
key=$(ctl scan -k | grep ':Jjx$') && ctl get -n "$key" >record || fail "no record"
printf '\0' | dd of=record bs=1 seek=3 conv=notrunc status=none && ctl put "$key" - <record >/dev/null || fail "put"
add
wait_for 60 gives a,9 || fail "0.7.0 has not skipped the blank rows"

old=$(leader)
for node in 1 2 3; do
    [ "$node" = "$old" ] || restart "$node" "$present"
done
# The old node may get all tasks of an update, or a new one may have become the coordinator.
waits_or_is_converted() {
    grep -q 'task waits job=x' n?.log || is_exact && return
    gives "a,$((added + 1))" && add
    return 1
}
wait_for 100 waits_or_is_converted || fail "$(cat mnt/jobs/x/status mnt/jobs/x/out/part-*)"
restart "$old" "$present"
wait_for 100 is_exact || fail "after the upgrade: $(cat mnt/jobs/x/status mnt/jobs/x/out/part-*)"

for node in 1 2 3; do
    restart "$node" "$released"
done
add
wait_for 100 is_exact || fail "after going back: $(cat mnt/jobs/x/status mnt/jobs/x/out/part-*)"
unmount "$T/mnt" || fail "unmount"
