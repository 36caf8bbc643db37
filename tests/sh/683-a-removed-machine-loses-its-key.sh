#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# A machine has one key for all its disks. It is renewed and rotated, and revoked with the machine's last node.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/directories.sh"
cluster_start 1
await_level cluster
add() { ctl node add "n$1=127.0.0.1:$(free_port)" --learner >add.log || fail "node add n$1"; }
remove() { ctl node remove "$1" >remove.log 2>&1 || fail "node remove $1"; }
said() { grep -q "$1" remove.log || fail "node remove does not say: $1"; }

say "a bundle needs no ca.key, is the same each time, and has no shared key"
add 2
add 3
grep -q "copy machine-n3" add.log || fail "node add does not name the machine key"
mv cluster/ca.key . && ctl bundle n2 n3 >first && mv ca.key cluster || fail "bundle"
send server n2 n3
cmp first bundle || fail "the bundles differ"
send server client
same "$(keys_of server)" "machine-n2.key n2.key n3.key" "the keys of the machine"
start_at server 2
start_at server 3
for k in 2 3; do wait_for 30 met_again "$k" 1 || fail "n$k does not start"; done # a start must not read half a copy

say "it works at each step of a rotation, and is renewed with its node"
for step in rotate "renew n1 n2 n3 client admin" "rotate --finish" "renew --all"; do
    # shellcheck disable=SC2086 # several words
    ctl cert $step >cert.log && cp cluster/*.crt server && has_access server || fail "cert $step"
done

say "it stays while a node of the machine remains"
for k in 2 3; do ctl node promote "n$k" >add.log || fail "node promote"; done
ctl cert add ops --admin >cert.log && ctl cert add web >cert.log || fail "cert add"
send server ops web
mount_with own -o conf="$T/cluster/machine-n2.conf" && mount_with other -o conf="$T/cluster/web.conf" || fail "mount"
remove n2
said "machine-n2 stays valid, because the machine of n3 uses it"
has_access server && echo text >own/file || fail "the machine is locked out"

# n3 reports its machine's keys once a second. Only that report can list a certificate that was made offline.
mkdir offline && cp cluster/ca.* offline && sed '/^peer /d' cluster/admin.conf >offline/conf &&
    raftfsctl -c offline/conf cert add mark >cert.log && cp offline/mark.crt offline/mark.key server || fail "cert add mark"
has_reported() { ctl cert list | grep '^mark '; }
wait_for 30 has_reported || fail "n3 does not report its keys"

say "with the last node it is revoked, after its mounts were named; other keys are only named"
remove n3
sed '/is removed/q' remove.log | grep -q "$T/own" || fail "the mount is not named first"
said "ops.key (administrator): raftfsctl cert replace ops"
said "$T/other, from .*(web)"
is_locked_out server || fail "the machine still has access"
has_access server ops && has_access server web && has_access cluster || fail "another key was revoked"
remove n3

say "a machine that returns gives up its revoked key"
add 4
send server n4
has_access server || fail "client.conf still has the old key"

say "a node of the same host that has never run may need the key"
add 5
remove n4
said "n5 has not reported"
has_access server || fail "the machine is locked out"
kill -KILL "$(mount_pid own)" # It can no longer close its session. Its serving process dies with it.
