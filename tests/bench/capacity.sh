#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# capacity.sh - how much of its disks a cluster uses, and what rebalancing costs. Prints, asserts nothing. Needs root.
#
#   sh tests/bench/capacity.sh fill SIZE...    disks of these sizes are filled; with ZONES=3 they are dealt to three zones
#   sh tests/bench/capacity.sh grow            three full nodes get three more, and no other command
#   sh tests/bench/capacity.sh writer          a writer at full speed, before and while three nodes get three more
#   sh tests/bench/capacity.sh steady SECONDS  counts the moves while files are replaced on half full, unequal disks
#
# A disk is a tmpfs of SIZE times $UNIT MiB (default 500), plus what a node needs for log and reserve.
groups=
. "$(dirname "$0")/../lib/bench.sh"
. "$top/tests/lib/disks.sh"
need_fuse
unit=${UNIT:-500} overhead=432

balance() { ctl balance --json | jq -r ".balance | $1"; }
state_is() { [ "$(balance .state)" = "$1" ]; }
batches() { cat n*.log | grep -c ' balance \(gid\|config\)='; }
ratio() { awk "BEGIN { printf \"%.2f\", ($1) / ($2) }"; }
# All traffic, so with TLS and heartbeats.
mib_received() { awk '$1 == "lo:" { printf "%.0f\n", $2 / 1048576 }' /proc/net/dev; }

start() { # SIZE...
    zones=$(for z in $(seq "${ZONES:-0}"); do echo "--zone z$z=$(seq -s , -f n%g "$z" "$ZONES" $#)"; done)
    members=$(for n in $(seq $#); do echo "--node n$n=127.0.0.1:$((7000 + n))"; done)
    # shellcheck disable=SC2086 # they are several
    raftfsctl init cluster $members $zones >init.log || fail "init"
    n=0
    for units; do n=$((n + 1)) && node_disk $n $((units * unit + overhead)); done
    nodes_start $#
    await_level cluster
    await_shards
    cluster_mount kv || fail "mount"
    wait_for 60 state_is idle || fail "$(ctl status)"
}

add_three() { # SIZE
    for n in 4 5 6; do
        ctl node add "n$n=127.0.0.1:$(free_port)" --learner >add.log || fail "node add"
        node_disk $n $(($1 * unit + overhead))
        node_start $n
    done
}

await_state() { for _ in $(seq 900); do state_is "$1" && return; sleep 0.5; done; fail "$(ctl status)"; }

fill() {
    start "$@"
    offered=$(mib_available kv) maximum=$(($(balance .capacity_max) / 1048576))
    held=$(fill_with_files kv/files 1000000)
    ctl balance
    echo "ENOSPC at $held MiB: $(ratio "$held" $maximum) of the maximum, $(ratio "$held" "$offered") of what df offered"
}

grow() {
    start 2 2 2
    old=$(fill_with_files kv/old 1000000)
    add_three 2
    before=$(mib_received) began=$(now)
    await_state moving
    await_state idle
    echo "balanced after $(since "$began") s; copied $(ratio "$(mib_received) - $before" "$old") times the files (an even spread: 1.5)"
    sleep 30 # for the last space to be freed
    new=$(fill_with_files kv/new 1000000)
    ctl balance
    echo "$old MiB before, $((old + new)) after: $(ratio $((old + new)) "$old") times"
}

# Overwrites a file in synced writes of 1 MiB until there is a file `stop`.
write() { # WHEN
    python3 - "$1" <<'PY'
import os, sys, time
fd, data = os.open("kv/busy", os.O_WRONLY | os.O_CREAT | os.O_DSYNC), os.urandom(1 << 20)
n, longest, began = 0, 0, time.monotonic()
while not os.path.exists("stop"):
    t = time.monotonic()
    os.pwrite(fd, data, n % 128 << 20)
    n, longest = n + 1, max(longest, time.monotonic() - t)
print(f"{sys.argv[1]}: {n / (time.monotonic() - began):.0f} MiB/s, longest wait {longest:.2f} s")
PY
    rm stop
}

writer() {
    start 5 5 5
    fill_with_files kv/old $((2 * unit)) >/dev/null
    add_three 5
    { sleep 15 && touch stop; } &
    write before
    { ctl rebalance | tail -n 2; touch stop; } &
    write "while rebalancing"
}

steady() {
    start 1 1 2 4 4
    for d in $(seq 20); do fill_with_files "kv/$d" $((unit / 10)) >/dev/null; done
    await_state idle
    before=$(batches) end=$(($(date +%s) + $1)) replaced=0
    while [ "$(date +%s)" -lt $end ]; do
        d=kv/$(shuf -i 1-20 -n 1)
        rm -r "$d" && replaced=$((replaced + $(fill_with_files "$d" $((unit / 10)))))
        sleep 30
    done
    ctl balance
    echo "$replaced MiB of $((2 * unit)) replaced in $1 s: $(($(batches) - before)) batches of moves"
}

case ${1:-} in
fill) shift && fill "$@" ;;
grow) grow ;;
writer) writer ;;
steady) steady "${2:-3600}" ;;
*) fail "usage: capacity.sh fill SIZE... | grow | writer | steady SECONDS" ;;
esac
