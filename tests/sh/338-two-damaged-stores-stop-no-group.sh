#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# The stores of two nodes of three are damaged at once: first by flipped bytes in their tables, then so that they
# do not open. The third node repairs both, no process ends, and every value is read back. The only node of a cluster
# gives an error for the values that a damaged table names, and serves the others.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/flip.sh"
. "$top/tests/lib/flip_page.sh"
groups=0
cluster_start 3
head -c 1000000 /dev/urandom >million
store() { echo "$T/cluster/n$1/groups/0"; }
fill() { # NODE...: so much that it is flushed
    await_level cluster
    for i in $(seq 18); do value "$i" | ctl put "7:k$i" - || fail "put"; done
    for i; do wait_for 30 has_maps "$(store "$i")" || fail "n$i has flushed nothing"; done
}
readable() { has_value "$1" "7:k$1"; }
all_there() { for i in $(seq 18); do wait_for 60 readable "$i" || fail "k$i"; done; }
all_run() { for i; do kill -0 "$(node_pid "$i")" || fail "n$i has ended"; done; }
restart() { for i; do : >"n$i.log" && node_start "$i"; done; }
repaired() { grep -q 'repaired gid=0' n1.log && grep -q 'repaired gid=0' n2.log; }
expect_repaired() {
    wait_for 90 repaired && wait_for 60 health || { ctl health; fail "they are not repaired"; }
    all_there
    all_run 1 2 3
    expect_agreement
}
fill 1 2 3

say "flipped bytes on two nodes"
for i in 1 2 3; do node_kill $i; done
flip_maps "$(store 1)"
flip_maps "$(store 2)"
restart 1 2 3
all_there
both_know() { ctl check; grep -q 'damaged gid=0' n1.log && grep -q 'damaged gid=0' n2.log; }
wait_for 60 both_know || fail "the damage is not found"
expect_repaired

say "two stores that do not open, and have the only good copies of some pages"
for i in 1 2 3; do node_kill $i; done
damage cluster/n3 million 500000
for f in "$(store 1)"/MANIFEST-* "$(store 2)"/MANIFEST-*; do echo rubbish >"$f"; done
restart 1 2
told() { ctl health | grep -q 'n1 has a damaged store in group 0, and does not vote'; }
wait_for 30 told || { ctl health; fail "health does not say it"; }
restart 3
expect_repaired

say "the only node"
for i in 1 2 3; do node_kill $i; done
rm -r cluster
cluster_start 1
fill 1
node_kill 1
flip_maps "$(store 1)"
restart 1
wait_for 30 ctl status || fail "no leader"
lost=0
for i in $(seq 18); do readable "$i" || lost=$((lost + 1)); done
[ $lost -gt 0 ] && [ $lost -lt 9 ] || fail "$lost values cannot be read"
ctl put 7:new value || fail "put"
all_run 1
ctl health >health.out
same $? 1 "the exit status of health"
grep -q 'n1 has a damaged store' health.out || { cat health.out; fail "health does not say it"; }
