#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/raftfsd cluster/setup
# A machine with its own key gets the settings of client.conf, and is not locked out when other nodes leave.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/directories.sh"
cluster_start 1
await_level cluster
add() { ctl node add "n$1=$2:$(free_port)" --learner >add.log || fail "node add n$1"; }
remove() { ctl node remove "$1" >remove.log 2>&1 || fail "node remove $1"; }
is_listed() { ctl cert list | grep "^$1 "; }
# A node registers a certificate that nobody else knows when it reports the keys of its machine.
mkdir offline && cp cluster/ca.* offline && sed '/^peer /d' cluster/admin.conf >offline/conf
issue() { raftfsctl -c offline/conf cert add "$1" >cert.log || fail "cert add $1"; }
await_report() { wait_for 30 is_listed "$1" || fail "no node reports $1"; }

say "a bundle has the present settings of client.conf"
for k in 2 3; do add $k 127.0.0.2; done
echo 'read-from any' >>cluster/client.conf
send server n2 n3
grep -qx 'read-from any' server/client.conf || fail "the setting is missing"

say "a key whose user has not reported stays when a machine leaves that only has a copy"
remove n2
add 4 127.0.0.4
send issuer n4
issue mark
cp cluster/machine-n2.* offline/mark.* issuer
start_at issuer 4
await_report mark
remove n4
has_access server || fail "the machine is locked out"

say "a node notices each new key that is copied over the one in use"
start_at server 3
for name in first second third; do
    issue $name
    for suffix in key crt; do cp offline/$name.$suffix server/machine-n2.$suffix; done
    await_report $name
done
