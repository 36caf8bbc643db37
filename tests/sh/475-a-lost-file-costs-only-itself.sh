#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# Page files that are removed or cut short on two nodes are repaired without a reader, a scrub or a state transfer. A
# replica whose tables are damaged, or do not open, keeps its page files.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/flip.sh"
groups=0
cluster_start 3
await_level cluster
head -c 1000000 /dev/urandom >million
store() { echo "$T/cluster/n$1/groups/0"; }
largest_file() { find "$(store "$1")" -name '*.pages' -printf '%s %p\n' | sort -n | sed -n '$s/^[0-9]* //p'; }
restart() { for i; do : >"n$i.log" && node_start "$i"; done; }
expect_well() {
    wait_for 90 health || fail "health: $(ctl health)"
    wait_for 30 ctl check || fail "check: $(ctl check)"
}
for i in $(seq 18); do value "$i" | ctl put "7:k$i" - || fail "put"; done
for i in 1 2 3; do wait_for 30 has_maps "$(store $i)" || fail "n$i has flushed nothing"; done

say "one file is gone, and another is short"
for i in 1 2; do node_kill $i; done
gone=$(largest_file 1) short=$(largest_file 2)
head -c 100000 "$short" >part # the log may have another link to it
rm "$gone" && mv part "$short" || fail "damage the files"
restart 1 2
for i in 1 2; do wait_for 60 grep -q page-repaired n$i.log || fail "n$i repairs nothing"; done
grep -q "$gone is absent" n1.log && grep -q "$short is too short" n2.log || fail "the files are not named"
expect_well
! grep -E 'damaged gid=|snapshot-receive' n1.log n2.log || fail "a node did more than repair pages"

is_refilled() { grep -q ' repaired gid=0' n3.log || { ctl check && false; }; }
expect_few_bytes() {
    restart 3
    wait_for 90 is_refilled || fail "n3 is not refilled"
    expect_well
    needed=$(sed -n 's/.*snapshot-plan .* needed=\([0-9]*\).*/\1/p' n3.log | sort -n | tail -n 1)
    [ "$needed" -lt 2000000 ] || fail "$needed bytes were copied"
}
say "a table is damaged"
node_kill 3
flip_maps "$(store 3)"
expect_few_bytes

say "the tables do not open"
node_kill 3
for f in "$(store 3)"/MANIFEST-*; do echo rubbish >"$f"; done
expect_few_bytes
