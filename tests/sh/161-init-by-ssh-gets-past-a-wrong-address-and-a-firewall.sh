#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# The corrected init keeps the cluster that the mistyped one has started, with its data. It moves no node that has run.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 4
for k in 1 2 3 4; do on $k mkdir /disk || fail "mkdir"; done
ip route add unreachable 10.0.0.8/29 || fail "make addresses that fail at once"
init_with() { # HOST...: the last parts of the addresses
    raftfsctl init /srv/raftfs --ssh --node "n1=10.0.0.$1:7001,/disk" --node "n2=10.0.0.$2:7001,/disk" --node "n3=10.0.0.$3:7001,/disk"
}
ctl() { raftfsctl -c /srv/raftfs/admin.conf --timeout 60 "$@"; }
nodes() { ctl node list | awk '/^n[0-9]/ { print $1, $2, $NF }' | sort | xargs; }
wipe() { for k in 1 2 3 4; do erase $k && on $k 'rm -rf /disk/*'; done; }

say "files that --ssh has sent nowhere are not changed"
raftfsctl init /root/plain --node n1=10.0.0.9:7001 >init.log || fail "init"
expect_fail raftfsctl init /root/plain --ssh --node n1=10.0.0.2:7001 -- "If no node of it has ever run"

say "this machine's own address is mistyped twice"
expect_fail init_with 9 2 3 -- "with the right address"
ctl put 1:k kept || fail "put"
expect_fail init_with 10 2 3 -- "still to join: 10.0.0.10;"
init_with 1 2 3 >init.log 2>&1 || fail "the corrected init"
! grep firewall init.log || fail "a false alarm"
same "$(ctl get 1:k)" kept "the data"
same "$(nodes)" "n1 10.0.0.1:7001 10.0.0.1 n2 10.0.0.2:7001 10.0.0.2 n3 10.0.0.3:7001 10.0.0.3" "addresses and zones"
on 2 'grep -q "^peer n1 10.0.0.1:7001" /srv/raftfs/client.conf' || fail "the other machines' clients"
init_with 1 2 3 >init.log 2>&1 || fail "a repetition"

say "a node that has joined stays where it is, also one that was set up by hand"
expect_fail init_with 1 2 4 -- "node address n3 10.0.0.4:7001"
rm /srv/raftfs/n3.joined
expect_fail init_with 1 2 4 -- "n3 has run at 10.0.0.3:7001"

say "also if that node is down, and the leader has never heard from it"
for k in 1 2; do wait_for 60 on $k grep -rqaF keys/n3 /disk/n$k/wal || fail "n3 does not report its keys"; done
on 3 systemctl stop raftfsd@n3 && on 2 systemctl stop raftfsd@n2 && on 1 systemctl restart raftfsd@n1 &&
    on 2 systemctl start raftfsd@n2 || fail "restart"
ctl put 1:k later || fail "put"
expect_fail init_with 1 2 4 -- "n3 has run at 10.0.0.3:7001"
same "$(on 4 'ls /srv/raftfs /disk | xargs')" "/disk: /srv/raftfs:" "the files of machine 4"

say "another machine's address is mistyped, and its firewall drops what the node sends"
wipe
expect_fail init_with 1 2 9 -- "still to join"
on 3 ip rule add ipproto tcp sport 7001 blackhole || fail "block the port"
init_with 1 2 3 >init.log 2>&1 &
wait_for 60 grep 'n3 runs, but 10.0.0.3:7001 cannot be reached.*ufw allow 7001/tcp' init.log || fail "no advice"
on 3 ip rule del ipproto tcp sport 7001 blackhole && wait $! || fail "init does not go on"
