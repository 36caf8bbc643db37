#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# A client whose nodes were all replaced works again after one command, and no two enabled units share a port.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 2
raftfsctl init /srv/raftfs --ssh --node n1=10.0.0.1:7001 >init.log 2>&1 || fail "init"
peers() { on 2 "grep ^peer /srv/raftfs/$1.conf" | cut -d ' ' -f 2 | xargs; }
replace() { raftfsctl --timeout 300 node replace "$@" --ssh >replace.log 2>&1 || fail "node replace $*"; }
send() { for name in web1 client; do raftfsctl cert add $name --ssh=host2 >cert.log 2>&1 || fail "cert add $name"; done; }

say "a key that a killed command has left is explained"
touch /srv/raftfs/web1.key
expect_fail raftfsctl cert add web1 --ssh=host2 -- "has no certificate"
rm /srv/raftfs/web1.key
send
raftfsctl bundle web1 >old && on 2 'echo read-from any >>/srv/raftfs/web1.conf' || fail "bundle"

say "repeating cert add updates the list of nodes, and nothing else"
replace n1 n2=10.0.0.1:7002
grep -q 'cert add NAME --ssh' replace.log || fail "node replace does not name the command"
send
same "$(peers web1) $(peers client)" "n2 n2" "the nodes of the clients"
on 2 'grep -q read-from /srv/raftfs/web1.conf' || fail "the edit is lost"
on 2 raftfsctl -c /srv/raftfs/web1.conf --timeout 60 put 1:k v || fail "put"

say "an old bundle takes no newer node away"
on 2 raftfsctl join <old >join.log || fail "join"
same "$(peers web1)" "n1 n2" "the nodes of web1"

say "a node that takes over an address disables only the unit that had it"
systemctl stop raftfsd@n1
raftfsctl --timeout 300 node add n3=10.0.0.1:7001 --ssh --learner >add.log 2>&1 || fail "node add"
same "$(cd /run/units/enabled && echo *)" "raftfsd@n2 raftfsd@n3" "enabled units"
