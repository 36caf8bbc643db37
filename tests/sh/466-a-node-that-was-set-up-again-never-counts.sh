#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/raftfsd
# A second copy of what init made is refused, but it is harmless on top of a node that has its data.
. "$(dirname "$0")/lib.sh"
health_says() { ctl --timeout 3 health >said; grep -q "$1" said; }
set_up_again() { rm -r "cluster/n$1" && tar xf unused.tar -C cluster "n$1" || fail "set up n$1"; }
is_refused() {
    wait_for 60 [ -e "cluster/n$1/refused.d" ] || fail "n$1 is not refused"
    wait "$(node_pid "$1")"
    same $? 1 "status of n$1"
    expect_fail raftfsd -c "$T/cluster/n$1.conf" -- "is the right disk mounted?"
    expect_fail raftfsd --check -c "$T/cluster/n$1.conf" -- "node replace n$1"
}
offers_only_rescue() {
    wait_for 30 health_says "n1 refuses n2, n3.*rescue" || fail "health: $(cat said)"
    ! grep "replace" said || fail "health offers to replace a node"
}

raftfsctl init cluster --nodes 3 --groups 0 --port "$(free_port 3)" >init.log || fail "init"
tar cf unused.tar -C cluster n2 n3 || fail "tar"
nodes_start 3
await_level cluster

say "the copy is repeated over running nodes; then the stopped cluster is restored from an archive"
tar xf unused.tar -C cluster || fail "tar"
for i in 1 2 3; do node_kill $i; done
tar cSf all.tar cluster && rm -r cluster && tar xf all.tar && rm all.tar || fail "restore"
for i in 1 2 3; do node_start $i; done
await_level cluster

say "n3 loses its disk while only it and n1 have a write"
knows_both() { [ "$(stat -c %s "cluster/n$1/members")" -eq 40 ]; }
wait_for 30 knows_both 1 && wait_for 30 knows_both 2 || fail "the members are not recorded"
node_kill 2
ctl --timeout 60 put 9:ledger synced || fail "put"
node_kill 1
node_kill 3
cp -a cluster/n3 real || fail "copy"
set_up_again 3
node_start 2
node_start 3
is_refused 3
node_start 1
same "$(ctl --timeout 60 get 9:ledger)" synced "the write"
wait_for 30 health_says "n3 is refused by n2.*node replace n3" || fail "health: $(cat said)"

say "the unused directory does not lift the refusal, but the real one does"
tar xf unused.tar -C cluster n3 || fail "tar"
expect_fail raftfsd -c "$T/cluster/n3.conf" -- "is the right disk mounted?"
rm real/incarnation || fail "rm" # Version 0.4.0 wrote none.
cp -a real/. cluster/n3 || fail "copy"
raftfsd --check -c "$T/cluster/n3.conf" || fail "the real directory is refused"
same "$(cd cluster/n3 && find wal groups | sort)" "$(cd real && find wal groups | sort)" "files"
node_start 3
await_level cluster
node_kill 2
same "$(ctl --timeout 60 get 9:ledger)" synced "the write, with the vote of n3"

say "two nodes are set up again"
node_kill 3
for i in 2 3; do
    set_up_again $i
    node_start $i
    is_refused $i
done
offers_only_rescue

say "they make a cluster of their own while the survivor is off"
node_kill 1
for i in 2 3; do
    set_up_again $i
    node_start $i
done
ctl --timeout 60 put 9:ledger other || fail "put"
node_start 1
offers_only_rescue
for i in 1 2 3; do node_kill $i; done
mv cluster lost && raftfsctl rescue --give-up n2,n3 lost/n1 cluster >rescue.log || fail "rescue"
node_start 1
same "$(ctl --timeout 60 get 9:ledger)" synced "the rescued write"
