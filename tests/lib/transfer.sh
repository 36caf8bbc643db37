# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets $top
# transfer.sh - what the tests of state transfers share; sourced after sh/lib.sh.
#
#   transfer_cluster N RATE    N nodes with one group, this snapshot-rate and no old log; n1 leads. $more_conf: a further setting
#   put_mib N                  N values of 1 MiB, under new keys
#   counter NODE NAME          prints one of its counters, which begin anew with each start
#   has_more NODE NAME MIB     that counter of bytes is above so many MiB
#   installs NODE              prints how many snapshots it has ever installed
#   all_equal                  waits until all replicas are up to date, and compares them

newest=$(sed -n 's/^#define LEVEL_NEWEST LEVEL_//p' "$top/cluster/base/level.h")
transfer_cluster() {
    raftfsctl init "$T/cluster" --nodes "$1" --port "$(free_port "$1")" --groups 0 >init.log || fail "raftfsctl init"
    for i in $(seq "$1"); do printf 'snapshot-rate %s\nlog-share 0\n%s\n' "$2" "${more_conf:-}" >>"cluster/n$i.conf"; done
    nodes_start "$1"
    for i in $(seq "$1"); do wait_for 20 grep -q "level value=$newest" "n$i.log" || fail "n$i stays at its level"; done
    wait_for 20 ctl leader move n1 || fail "n1 does not lead"
    head -c 1048576 /dev/urandom >mib
    mib_put=0
}
put_mib() {
    for _ in $(seq "$1"); do
        mib_put=$((mib_put + 1))
        ctl --timeout 60 put "9:k$mib_put" - <mib || fail "put number $mib_put"
    done
}
counter() { ctl status --json | jq -er ".nodes[] | select(.node == $1) | .counters.$2"; }
has_more() { [ "$(counter "$1" "$2")" -gt $(($3 * 1048576)) ]; }
installs() { grep -c snapshot-installed "n$1.log"; }
all_equal() { wait_for 90 ctl check || { ctl check; fail "the replicas differ"; }; }
