#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# bulk.sh - fio on one large file, beside CephFS and MooseFS, with the CPU time and the disk writes of the whole machine.
# Prints a table of medians, and asserts nothing. Needs root, fio, and a machine that does nothing else.
#
#   variable    default                meaning
#   RTT_US      200                    round trip between any two machines, in microseconds
#   SYSTEMS     raftfs moosefs ceph    see fs_systems.sh
#   CEPH_SECURE 0                      1: Ceph encrypts its traffic, as raftfs does
#   FILE_MB     512                    size of the file
#   SECS        5                      length of each workload of 4 KiB; 0 leaves them out
#   RUNS        3                      each on a new cluster; the systems take turns
#   FORMAT      text                   of the table; also: mdoc
#
# The kernel's caches are dropped before each workload. What the daemons cache themselves stays, so ceph-fuse answers a part
# of the random reads from its own memory, except on a "new mount". For "warm servers", only the mount is new.
# Then memory for three copies of the file is touched, because a virtual machine pays extra for pages that were long free.
delay=${RTT_US:-200}
makes_links=yes
groups=
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$top/tests/bench/fs_systems.sh"
systems=${SYSTEMS:-raftfs moosefs ceph}
need_fuse
command -v fio >/dev/null || skip "install fio"

cpu_ms() { awk -v hz="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%.0f\n", ($2 + $3 + $4 + $7 + $8) * 1000 / hz }' /proc/stat; }
drop_caches() { sync && echo 3 >/proc/sys/vm/drop_caches && fio --version >/dev/null; }
written_kib() { sed -n 's/^pgpgout //p' /proc/vmstat; }

# Adds lines of system, row and value to `results`. ROWS is a jq object; in it, . is fio's result.
measure() { # ROWS FIO_OPTION...
    rows=$1
    shift
    case $rows in
    *'warm servers'*) system_remount ;;
    *'new mount'*) system_remount && drop_caches ;;
    *) drop_caches ;;
    esac || fail "cannot drop the caches"
    dd if=/dev/zero of=/dev/null bs=$((3 * ${FILE_MB:-512}))M count=1 iflag=fullblock status=none || fail "cannot warm the memory"
    cpu=$(cpu_ms) written=$(written_kib)
    fio --name=bulk --filename="$at/file" --size="${FILE_MB:-512}m" --fallocate=none --group_reporting \
        --output-format=json "$@" >fio.json || fail "$system: fio $*"
    sleep 2 # what a system puts off counts, too
    sync
    jq -r --arg system "$system" --argjson cpu $(($(cpu_ms) - cpu)) --argjson written $(($(written_kib) - written)) "
        .jobs[0] | [.read, .write] | max_by(.io_kbytes) | .cpu = \$cpu * 1024 / .io_kbytes | .disk = \$written / .io_kbytes |
        $rows | to_entries[] | [\$system, .key, .value] | @tsv" fio.json >>results || fail "jq"
}
measure_pages() { [ "${SECS:-5}" = 0 ] || measure "$@" --bs=4k --time_based --runtime="${SECS:-5}"; }

measure_system() {
    system_is_installed "$system" && system_start "$system" || fail "$system is not installed, or does not start"
    measure '{"Sequential write, MiB/s": (.bw / 1024), "Its disk bytes per byte": .disk, "Its CPU ms per MiB": .cpu}' \
        --rw=write --bs=1m --end_fsync=1
    measure '{"Sequential read, MiB/s": (.bw / 1024)}' --rw=read --bs=1m
    measure_pages '{"Random reads per second": .iops}' --rw=randread
    measure_pages '{"Random reads, 16 readers": .iops}' --rw=randread --numjobs=16
    measure_pages '{"Random reads, new mount": .iops}' --rw=randread
    [ "${SECS:-5}" = 0 ] || { system_remount && cat "$at/file" >/dev/null; } || fail "$system: cannot read the file"
    measure_pages '{"Random reads, warm servers": .iops}' --rw=randread
    measure_pages '{"Random writes per second": .iops, "Their disk bytes per byte": .disk}' --rw=randwrite --end_fsync=1
    measure_pages '{"Synced writes per second": .iops}' --rw=write --fdatasync=1
    measure_pages '{"Synced random writes, 16 writers": .iops}' --rw=randwrite --fdatasync=1 --numjobs=16
    system_stop || fail "$system does not stop"
}

table() {
    printf Workload
    if [ "${CEPH_SECURE:-0}" = 0 ]; then ceph=CephFS; else ceph='CephFS, encrypted'; fi
    for system in $systems; do printf '\t%s' "$system"; done | sed "s/\tceph/\t$ceph/; s/\tmoosefs/\tMooseFS/"
    awk -F '\t' '!seen[$2]++ { print $2 }' results | while read -r row; do
        printf '\n%s' "$row"
        for system in $systems; do
            awk -F '\t' -v of="$system" -v row="$row" '$1 == of && $2 == row { print $3 }' results | median |
                awk '{ printf($1 < 30 ? "\t%.1f" : "\t%.0f", $1) }'
        done
    done
    echo
}

lan_start "$delay"
for _ in $(seq "${RUNS:-3}"); do
    for system in $systems; do measure_system; done
done
lan_stop
table | awk -v format="${FORMAT:-text}" -f "$top/tests/bench/fs_table.awk"
