# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # from lib.sh and fs_systems.sh
# full_links.sh - what wire.sh and rush.sh share. Sourced instead of lib/bench.sh.
#
#   variable   default               meaning
#   MBIT       200                   each link's rate; two cores cannot fill four links of 1 GbE
#   RTT_US     200                   the round trip between any two machines, in microseconds
#   CLIENT     4                     the machine of the first mount; 1 to 3 are the servers
#   SYSTEMS    raftfs moosefs ceph   see fs_systems.sh; one that is not installed is skipped
#   RUNS       3                     each on a new cluster; the systems take turns
#   FORMAT     text                  of the table; or mdoc
#   AFTER                            a command to run after each transfer, such as 'raftfs_ctl status'
#
#   compare FUNCTION                 calls it with each system mounted, and prints the medians of what it has measured
#   transfer NAME MIB COMMAND...     measures a command that moves so much data
#   beside save|load NAME COMMAND... times small files in the first mount while the command runs
delay=${RTT_US:-200}
: "${MBIT:=200}"
makes_links=yes
groups=
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$top/tests/bench/fs_systems.sh"
need_fuse
small_files=200

# A median would hide rare events, so a ROW that ends with ", all runs" is summed. none: the row is not for compare.sh.
record() { # ROW VALUE [more|none]
    [ "${3:-}" = none ] || sample "$@"
    printf '%s\t%s\t%s\n' "$1" "$system" "$2" >>results
    echo "run $run, $system, $1: $2" >&2
}

transfer() {
    what=$1 bytes=$(($2 << 20))
    shift 2
    elected=$(elections) sent=$(lan_sent) begin=$(now)
    "$@" || fail "$system: $what"
    record "$what, times the link's rate" "$(quotient "$bytes * 8" "$(since "$begin") * $MBIT * 1e6")" more
    record "$what, bytes sent for each" "$(quotient "$(lan_sent) - $sent" $bytes)"
    record "$what, elections" $(($(elections) - elected))
    eval "${AFTER:-}" >&2
}

# Each has its own directory, and they are visited at random, so that no system can fetch one ahead.
# The directories are made first, which spreads them over the groups. A save waits only for bulk writes in its own
# group, so with all in one the result would depend on whether the large file happens to be there too.
make_small_files() {
    seq -f "$at/small/%g" $small_files | xargs -r -d '\n' mkdir -p || return
    for i in $(seq $small_files); do printf %4000s '' >"$at/small/$i/old" || return; done
}
time_small_files() { # save|load; prints the mean and the longest time once there is a file `stop`
    perl -MIO::Handle -MList::Util=max,shuffle,sum -MTime::HiRes=sleep,time -e '
        ($action, $root, $count) = @ARGV;
        sub save { open F, ">", "$_[0]/new$$." . @ms and syswrite F, " " x 4000 and F->sync and close F }
        sub load { open F, "<", "$_[0]/old" and sysread(F, $text, 8000) == 4000 and close F }
        srand 1;
        @order = shuffle 1 .. $count;
        do {
            sleep 0.1;
            $begin = time;
            &$action("$root/$order[@ms % $count]") or die "$action: $!\n";
            push @ms, 1000 * (time - $begin);
        } until -e "stop" or $action eq "load" && @ms == $count;
        printf "%.1f %.0f\n", sum(@ms) / @ms, max @ms' "$1" "$at/small" $small_files
}
beside() {
    action=$1 title="small $1 $2"
    shift 2
    rm -f stop
    time_small_files "$action" >small.ms &
    timer=$!
    "$@"
    : >stop
    wait $timer && read -r mean longest <small.ms || fail "$system: $title"
    record "$title, mean ms" "$mean"
    record "$title, longest ms" "$longest"
}

total() { awk '{ sum += $1 } END { print NR ? sum : "-" }'; }
table() {
    echo "Measure$installed" | tr ' ' '\t'
    cut -f 1 results | awk '!seen[$0]++' | while read -r row; do
        printf %s "$row"
        case $row in *', all runs') summary=total ;; *) summary=median ;; esac
        for system in $installed; do
            printf '\t%s' "$(awk -F '\t' -v row="$row" -v of="$system" '$1 == row && $2 == of { print $3 }' results | $summary)"
        done
        echo
    done
}

compare() {
    installed=
    for system in ${SYSTEMS:-raftfs moosefs ceph}; do
        if system_is_installed "$system"; then installed="$installed $system"; else echo "skipped $system: not installed" >&2; fi
    done
    lan_start "$delay"
    for run in $(seq "${RUNS:-3}"); do
        for system in $installed; do
            system_start "$system" && make_small_files || fail "$system does not start"
            "$1"
            system_stop || fail "$system does not stop"
        done
    done
    lan_stop
    printf '\n%s Mbit/s, round trip %s us; median of %s\n\n' "$MBIT" "$delay" "$run"
    table | awk -v format="${FORMAT:-text}" -f "$top/tests/bench/fs_table.awk"
}
