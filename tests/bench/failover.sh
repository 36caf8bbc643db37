#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# failover.sh - how long a stream of puts stands still when the leader is killed or stops. Prints,
# asserts nothing.
#
#   sh tests/bench/failover.sh [ROUNDS]        default 20 of each kind; three TLS nodes, default time-outs
#
# Per round one client puts for 5 s; a second in, the leader gets SIGKILL, in the next round SIGSTOP.
# The longest put is the time without service.
. "$(dirname "$0")/../lib/bench.sh"
rounds=${1:-20}
cluster_start 3
all_there() { ctl status --json | jq -e '[.nodes[].reachable] | all' >/dev/null; }
for round in $(seq $((2 * rounds))); do
    node=$(leader)
    sig=STOP
    [ $((round % 2)) = 0 ] || sig=KILL
    kvbench "$T/cluster/client.conf" put 1 5 256 >out 2>err &
    bench=$!
    timeout 1.3 tail -f /dev/null # it warms up for 0.3 s
    node_kill "$node" $sig
    wait $bench
    [ $sig = KILL ] || node_kill "$node" KILL
    node_start "$node"
    wait_for 20 all_there || exit 1
    awk -v sig=$sig '{ printf "%s\t%.0f\n", sig, $5 / 1000 }' out | tee -a gaps
done
for sig in KILL STOP; do
    awk -v sig=$sig '$1 == sig { print $2 }' gaps | sort -n >of_$sig
    [ ! -s of_$sig ] || printf 'SIG%s: median %s ms, worst %s ms of %s\n' $sig "$(median <of_$sig)" \
        "$(tail -n 1 of_$sig)" "$(wc -l <of_$sig)"
done
