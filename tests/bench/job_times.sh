# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # $T and $build come from lib/bench.sh
# job_times.sh - times jobs on private stores, and the local programs beside them. Sourced after lib/bench.sh.
#
# SYSTEMS='private@DIR private' compares with another build directory. CPU time and memory are those of the whole
# machine, which must do nothing else. Memory is the peak growth of anonymous and shared pages.
#
#   each_store COMMAND...     runs it once for each of $SYSTEMS, with a new store on mnt, and with $system set
#   timed ROW COMMAND...      adds a measurement to that row, and sets $wall, $busy and $grown to it
#   run_job NAME              submits NAME.job, and waits for its success
#   print_medians

each_store() {
    own_path=$PATH
    for system in ${SYSTEMS:-private}; do
        system_select "$system"
        PATH=$build/fs/fuse:$build:$build/cluster/ctl:$own_path
        embedded_mount mnt && await_level store || fail "$system: cannot mount"
        "$@"
        embedded_unmount mnt && rm -r store || fail "$system: cannot unmount"
    done
    PATH=$own_path
}

run_job() {
    cp "$1.job" mnt/jobs/ && read -r end _ <"mnt/jobs/$1/wait" && same "$end" "done" "the end of $1"
}

busy_seconds() { awk -v hz="$(getconf CLK_TCK)" '$1 == "cpu" { print ($2 + $3 + $4 + $7 + $8) / hz }' /proc/stat; }
sample_memory() { exec awk 'BEGIN { do {
    kib = 0
    while ((getline <"/proc/meminfo") > 0) if ($1 == "AnonPages:" || $1 == "Shmem:") kib += $2
    close("/proc/meminfo"); print kib / 1024; fflush()
} while (system("exec sleep 0.1") == 0) }'; }

timed() {
    row=$1
    shift
    sync
    # A virtual machine pays extra for pages that were long free.
    dd if=/dev/zero of=/dev/null bs=1200M count=1 iflag=fullblock status=none
    sample_memory >memory &
    sampler=$! busy=$(busy_seconds) begin=$(now)
    "$@" || fail "$row"
    wall=$(since "$begin") busy=$(quotient "$(busy_seconds) - $busy" 1)
    kill "$sampler"
    wait "$sampler" 2>/dev/null
    grown=$(awk 'NR == 1 { first = $1 } $1 > peak { peak = $1 } END { printf "%.0f", peak - first }' memory)
    printf '%s\t%s\t%s\t%s\n' "$row" "$wall" "$busy" "$grown" | tee -a times
}

print_medians() {
    printf '%8s %8s %8s\n' seconds 'CPU s' MiB
    cut -f 1 times | sort -u | while read -r row; do
        for column in 2 3 4; do
            printf '%8s ' "$(awk -F '\t' -v row="$row" -v column="$column" '$1 == row { print $column }' times | median)"
        done
        echo " $row"
    done
}
