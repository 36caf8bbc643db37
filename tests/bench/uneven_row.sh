#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# uneven_row.sh SYSTEM ROW LOGS - one measurement of uneven.sh, which sets its variables. Prints lines "COLUMN VALUE".
#
# The cluster is what `raftfsctl init` makes, and the mounts are on a further machine. The fault hits n1, which leads two
# groups; in the rows `follower.*` it leads none. In the rows `all.*` every node is slow, and no leader should change.
# A fault may stall a program for minutes, so each one is killed when its time is over.
groups=
. "$(dirname "$0")/../lib/bench.sh"
. "$top/tests/lib/namespaces.sh"
. "$top/tests/lib/slow_disk.sh"
system_select "$1"
[ -x "$build/raftfsd" ] || fail "no raftfsd in $build"
PATH=$build:$build/fs/fuse:$build/cluster/ctl:$PATH
role=${2%.*} fault=${2#*.} logs=$3 queue_ms=20

# Sets $cause to the kinds of findings that name the fault.
inject() {
    cause=
    case $fault in
    sound) ;;
    dead) node_kill 1 && cause='node-down' ;;
    sync | sync+death) slow_syncs 1 350 && cause='slow-disk|disk-hung' ;;
    disk) limit_disk 1 3072 && cause='slow-disk|disk-hung' ;;
    reads) limit_reads 1 3072 && cause='slow-disk|reads-hang' ;;
    link) limit_link n1 10 && cause='slow-link' ;;
    loss) lose_packets n1 10 && cause='slow-link' ;;
    jitter) for i in $(seq "$NODES"); do slow_syncs "$i" 10 200; done ;;
    syncs) for i in $(seq "$NODES"); do slow_syncs "$i" 40; done ;;
    disks) for i in $(seq "$NODES"); do limit_disk "$i" 8192; done ;;
    links) net_limit 20 ;;
    *) false ;;
    esac || fail "cannot inject $fault"
    if [ "$fault" = sync+death ]; then sleep $((WRITE_S / 2)) && node_kill 2 & fi
}

# n1 gets the first and the last of its groups, or none. Any other goes where the nodes would move it in the middle of
# the measurement, or else to the voter that has the fewest so far.
place_leaders() {
    ctl status --json | jq -r --arg role "$role" '
        .groups[0].learner_ids as $learners |
        [.groups[] | {gid, voters: ([.members[].node] - if .gid == 0 then $learners else [] end)}] |
        (map(select($role != "follower" and any(.voters[]; . == 1)) | .gid) | [first, last]) as $own |
        reduce .[] as $group ([]; . as $plan | . + [{gid: $group.gid, node: (
            if any($own[]; . == $group.gid) then 1
            elif any($group.voters[]; . > 1 and . == $group.gid + 1) then $group.gid + 1
            else $group.voters - [1] | min_by(. as $node | $plan | map(select(.node == $node)) | length) end)}]) |
        .[] | "\(.gid) n\(.node)"' >leaders || return
    while read -r gid node; do wait_for 5 ctl leader move -g "$gid" "$node" || return; done <leaders
}

prepare() {
    head -c 128M /dev/urandom >large
    net_make "$NODES"
    net_cluster_init "$NODES"
    nodes_start "$NODES"
    await_level cluster
    await_shards
    net_mount writing && net_mount saving || fail "mount"
    cp large writing/old && mkdir writing/new && seq -f saving/d%g 0 31 | xargs mkdir || fail "make the files"
    place_leaders || fail "place the leaders"
    [ "$MBIT" = 0 ] || net_limit "$MBIT"
    sleep 1
}

# The file NAME gets the time at which each save begins.
start_saves() { # NAME PAUSE
    perl -MIO::Handle -MTime::HiRes=sleep,time -e '
        ($root, $name, $pause) = @ARGV;
        $| = 1;
        for ($i = 0; ; $i++) {
            print time, "\n";
            open F, ">", "$root/d" . $i % 32 . "/$name$i" and syswrite F, "x" x 4000 and F->sync and close F or die "save: $!\n";
            sleep $pause if $pause;
        }' "$T/saving" "$1" "$2" >"$1" &
    saver=$!
}
# Adds the present time, as the end of the save in progress.
end_saves() { kill -KILL $saver && now >>"$1" || fail "a save has failed"; }
ask_health() { ctl health --json --timeout=3 >health.json; }

measure_write() {
    start_saves beside 0.1
    while cat large; do :; done >writing/new/file 2>writer.log &
    sleep $((WRITE_S - 1))
    ask_health &
    asker=$!
    sleep 1
    seconds=$(since "$begin")
    [ ! -s writer.log ] || fail "the write has failed"
    stat -c %s "$T/saving/new/file" >size &
    end_saves beside
    wait $asker
    sleep 0.3
    kill -KILL "$(mount_pid writing)" "$(server_pid writing)" # or its buffer would drain during the read
    awk 'NR == 1 { first = $1 } NR > 1 && $1 - last > most { most = $1 - last } { last = $1 }
        END { printf "longest %.2f\nmean %.3f\n", most - 0.1, (last - first) / (NR - 1) - 0.1 }' beside
}

measure_read() {
    wait_for 1 net_mount reading && : >copy || fail "mount" # it gives up while a group is stalled
    begin=$(now)
    timeout -s KILL 6 dd if="$T/reading/old" of=copy bs=1M status=none &
    wait $! 2>/dev/null || [ $? = 137 ] || fail "the read has failed"
    echo "read $(quotient "$(stat -c %s copy) / 2^20" "$(since "$begin")")"
    [ "$fault" != reads ] || ask_health
    sleep 1
}

measure_saves() {
    start_saves alone 0
    sleep 4
    end_saves alone
    awk 'NR == 1 { first = $1 } END { printf "saves %.2f\n", (NR > 2 ? (NR - 2) / ($1 - first) : 0) }' alone
}

prepare
elected=$(elections) begin=$(now)
inject
measure_write
measure_read
measure_saves
echo "write $(quotient "$(grep . size || echo 0) / 2^20" "$seconds")" # only now, because the stat may have stalled too
echo "leaders $(($(elections) - elected))"
echo "verdicts $(slow_verdicts)"
jq -r '.findings[] | select(.node > 0) | "health n\(.node):\(.kind)"' health.json | sort -u | tee findings
[ -z "$cause" ] || echo "named $(grep -cEm 1 " n1:($cause)\$" findings)"
[ -z "$logs" ] || { mkdir -p "$logs" && cp ./*.log health.json leaders "$logs"; }
