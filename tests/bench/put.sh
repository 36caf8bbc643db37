#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# put.sh - the latency of one put, and what group commit gives. Prints, asserts nothing.
#
#   sh tests/bench/put.sh [ROUNDS]        default 3; prints each round, then medians
#
# With SCRAPE=1 before the line the nodes serve their metrics, and each is asked for them once a second.
. "$(dirname "$0")/../lib/bench.sh"
rounds=${1:-3}
if [ -z "${SCRAPE:-}" ]; then
    cluster_start 3
else
    port=$(free_port 6)
    raftfsctl init "$T/cluster" --nodes 3 --port "$port" --groups "$groups" >init.log || fail "raftfsctl init"
    for i in 1 2 3; do echo "http 127.0.0.1:$((port + 2 + i))" >>"cluster/n$i.conf"; done
    nodes_start 3
    # One program for each node, which ends with it: to start one each second would cost more than the scrape.
    for i in 1 2 3; do
        curl -sf --fail-early --rate 1/s "http://127.0.0.1:$((port + 2 + i))/metrics?[1-99999]" >/dev/null &
    done
fi
for round in $(seq "$rounds"); do
    one=$(kvbench "$T/cluster/client.conf" put 1 4 256)
    many=$(kvbench "$T/cluster/client.conf" put 64 4 256)
    most=$(kvbench "$T/cluster/client.conf" put 256 4 256)
    fewer=$(kvbench "$T/cluster/client.conf" put 256 4 256 8)
    get=$(kvbench "$T/cluster/client.conf" get 1 2 256)
    printf '%s\n' "round $round" "$one" "$many" "$most" "$fewer" "$get"
    printf '%s\t%s\t%s\t%s\n' "$(echo "$one" | cut -f 2,3)" \
        "$(echo "$many" | cut -f 2)" "$(echo "$most" | cut -f 2)" "$(echo "$fewer" | cut -f 2)" \
        >>rounds
done
median_of() { cut -f "$1" rounds | median; }
awk -v ops="$(median_of 1)" -v p50="$(median_of 2)" \
    -v many="$(median_of 3)" -v most="$(median_of 4)" -v fewer="$(median_of 5)" 'BEGIN {
        printf "one client: median %.0f us, %.0f puts/s\n", p50, ops
        printf "64 clients: %.0f puts/s = %.1f x one client\n", many, many / ops
        printf "256 clients: %.0f puts/s = %.1f x one client\n", most, most / ops
        printf "256 clients, 8 a thread: %.0f puts/s = %.1f x one client\n", fewer, fewer / ops }'
for pid in $nodes; do awk '/VmRSS/ { print "raftfsd RSS MB:", $2 / 1024 }' "/proc/$pid/status"; done
