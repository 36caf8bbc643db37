#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# crowd.sh - mounts on all four machines share one directory, file or lock. Shows the operations a second of all
# together, the slowest process's share of the mean, and raftfs's transactions. Asserts only the data. Needs root.
#
#   sh tests/bench/crowd.sh
#   MOUNTS=12 PROCESSES=1 SYSTEMS=raftfs WORKLOADS=one_lock RUNS=1 sh tests/bench/crowd.sh
#
# MOUNTS is their number, 4 by default; PROCESSES that on each mount, 2; and SECS the time for each workload, 4.
# NODE_CONF is a line to add to the configuration of raftfs's nodes, such as 'lease-reads yes'.
# full_links.sh lists the other variables; here the round trip is 500 us, and the links have no limit.
#
#   workload        one operation
#   own_directory   creates a small file in the process's own directory
#   one_directory   the same in a shared one
#   maildir         the same, and renames it into another shared one; one mount has made both, as mail programs do
#   one_file        writes 46 KiB to a growing file, in which the records of all processes alternate
#   sized_file      the same, but the size is set first
#   one_log         appends 100 bytes
#   synced_log      the same with O_DSYNC, so that no mount can buffer its lines
#   one_counter     opens a file, locks it, adds one to its number, and closes it
#   one_lock        locks and unlocks
: "${RTT_US:=500}" "${MBIT:=0}" "${SYSTEMS:=raftfs moosefs}"
: "${WORKLOADS:=own_directory one_directory maildir one_log synced_log one_counter one_lock one_file sized_file}"
# shellcheck source=full_links.sh
. "$(dirname "$0")/full_links.sh"
small_files=0

measure() {
    set -- "$at"
    for i in $(seq $((${MOUNTS:-4} - 1))); do
        system_mount_on $(((i - 1) % machines + 1)) "$T/mount$i" || fail "$system: no mount $i"
        set -- "$@" "$T/mount$i"
    done
    for workload in $WORKLOADS; do
        python3 "$top/tests/bench/crowd.py" "$workload" "${SECS:-4}" "${PROCESSES:-2}" "$@" >figures &&
            read -r rate share cost <figures || fail "$system: $workload"
        record "$workload, a second" "$rate" more
        record "$workload, slowest process" "$share" none
        sample "$workload, slowest process, a second" "$(quotient "$rate * $share" $((${MOUNTS:-4} * ${PROCESSES:-2})))" more
        [ "$cost" = 0.0 ] || record "$workload, transactions for each" "$cost"
        eval "${AFTER:-}" >&2
    done
}
compare measure
