# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets $top
# full_links.sh - a cluster with default settings whose links a writer keeps full; sourced after sh/lib.sh.
#
#   full_cluster N         three nodes among N namespaces, and the client's mount `kv`; no link has a limit yet.
#                          $more_conf: a setting of the nodes
#   beside_writer WHAT KIB COMMAND...
#                          limits the links, and runs COMMAND, which has to send KIB, while files are written without a
#                          pause. Checks those files and the traffic, and prints the time and the bytes. If COMMAND learns
#                          only at its end how much it had to send, it sets $needed
#   growth NAME            prints how much a counter of all nodes has grown during the last beside_writer
#   has_grown_by NAME KIB  that counter of bytes has grown by little more than KIB
#
# RAFTFS_MBIT is the rate of each link (20), and RAFTFS_WRITERS the number of files (1).
#
# Only the long form fails on an election, or if `health` blames a link or disk: an overloaded machine causes both. The traffic
# is checked whenever no leader has changed.

. "$top/tests/lib/namespaces.sh"
: "${RAFTFS_MBIT:=20}" "${RAFTFS_WRITERS:=1}"

full_cluster() {
    need_fuse
    net_make "$1"
    net_cluster_init 3
    for i in 1 2 3; do echo "${more_conf:-}" >>"cluster/n$i.conf"; done
    nodes_start 3
    await_level cluster
    [ "$groups" = 0 ] || await_shards
    net_mount kv || fail "mount"
    head -c 256K /dev/urandom >block
}
growth() { jq -se "map([.nodes[].counters.$1 // 0] | add) | .[1] - .[0]" before.json after.json; }
has_grown_by() {
    grown=$(($(growth "$1") / 1024))
    echo "$1: $grown KiB for $2 KiB"
    [ "$new_leaders" -gt 0 ] || [ "$grown" -le $(($2 + $2 / 10 + 512)) ]
}

blocks_until_stop() { while [ ! -e stop ]; do cat block block || return 1; done; }
# Without dsync, the mount's buffer would take half a minute to drain.
start_load() {
    load=
    for i in $(seq "$RAFTFS_WRITERS"); do
        blocks_until_stop | dd of="kv/load$i" bs=1M iflag=fullblock oflag=dsync status=none &
        load="$load $!"
    done
    while [ ! -e stop ]; do
        ctl health --json | jq -r '.findings[] | select(.health != "well" or (.kind | startswith("slow-"))) | "\(.kind): \(.text)"'
        sleep 1
    done >findings &
    load="$load $!"
    # shellcheck disable=SC2086 # a list
    kill_at_end $load
}
end_load() {
    : >stop
    for pid in $load; do wait "$pid" || fail "a writer has failed"; done
    rm stop
}
check_load() {
    for file in kv/load*; do
        yes block | head -n $(($(stat -c %s "$file") / 262144)) | xargs cat | cmp - "$file" || fail "$file is wrong"
    done
    rm kv/load*
}
logged() { cat n?.log | grep -c " $1 gid="; }

beside_writer() {
    what=$1 needed=$2
    shift 2
    net_limit "$RAFTFS_MBIT"
    ctl status --json >before.json
    new_leaders=$(logged lead) planned=$(logged move-leader) sent=$(net_sent)
    start_load
    wait_for 60 [ -s kv/load1 ] || fail "nothing is written"
    began=$(date +%s%3N)
    "$@" || fail "$what"
    took=$(($(date +%s%3N) - began))
    end_load
    new_leaders=$(($(logged lead) - new_leaders)) planned=$(($(logged move-leader) - planned))
    sent=$((($(net_sent) - sent) / 1024))
    net_unlimit
    ctl status --json >after.json
    # Links that suddenly fill are measured once, with megabytes of padding. That is no work sent twice.
    sent=$((sent - $(growth padding_bytes) / 1024))
    written=$(stat -c %s kv/load* | awk '{ n += $1 } END { print int(n / 1024) }')
    copies=$(jq '[.groups[].members | length] | max' after.json)
    percent=$((100 * sent / (needed + copies * written)))
    echo "$what: $took ms; $sent KiB sent, $percent % of $needed KiB and $copies x $written KiB of the writers;" \
        "$new_leaders new leaders, $planned of them planned; $(growth asks_resent) requests resent"
    check_load
    [ "$new_leaders" -gt 0 ] || [ $percent -le 150 ] || fail "$what: too much was sent"
    [ "${RAFTFS_TIER:-}" = long ] || return 0
    [ "$new_leaders" -le $planned ] || fail "$what: an election without a fault"
    ! grep -E '^(detour|no-link|cut-off|slow-disk|slow-link|disk-hung):' findings || fail "$what: health blames a link or a disk"
}
