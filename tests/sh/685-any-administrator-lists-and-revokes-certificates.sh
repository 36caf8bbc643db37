#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# The cluster lists the certificates that were registered or have connected, so their files are not needed.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/directories.sh"
raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port)" >init.log || fail "init"
add() { ctl cert add "$@" >cert.log || fail "cert add $*"; }
ops() { at second raftfsctl -c "$T/cluster/ops.conf" "$@"; }
is_listed() { ops cert list | grep "^$1 "; }

say "cert add and cert list work offline"
add ops --admin
send second ops --with-ca
add laptop
ctl cert list | grep -q '^laptop ' || fail "cert list"
send server n1
start_at server 1
await_level cluster

say "an unlisted certificate is valid, and is listed once it has connected"
! is_listed laptop || fail "laptop is listed"
has_access cluster laptop && wait_for 10 is_listed laptop || fail "laptop"
ops cert revoke laptop && is_locked_out cluster laptop && ! is_listed laptop || fail "revoke"
expect_fail ops cert revoke laptop -- "revoked already"
ctl cert list | grep -q '^laptop .*(revoked)$' || fail "its issuer is not told"

say "cert add registers it with its limits, and that outlives a restart"
add guest --subtree /home/ann --uid 1000:100 --read-only
node_kill 1
start_at server 1
wait_for 30 is_listed 'guest  *guest, read-only .* /home/ann as 1000:100' || fail "guest: $(ops cert list)"
expect_fail ops cert revoke nobody -- "no valid certificate named nobody"
expect_fail raftfsctl -c cluster/client.conf cert revoke guest -- "admin.conf"

say "the name of an outdated file does not pass on to the present key"
key_of() { is_listed "$1" | sed -n 's/.*key \(.*\))/\1/p'; }
ctl cert replace client >cert.log && key=$(key_of client) || fail "replace client"
for verb in revoke replace; do expect_fail ops cert $verb client -- "keys: $key"; done
has_access cluster && [ ! -e second/client.key.next ] || fail "a refusal has changed something"
ops cert renew client 2>&1 | grep "is revoked" && ops bundle client 2>&1 >bundle | grep "is revoked" || fail "no warning"
ops cert revoke "$key" && is_locked_out cluster || fail "revoke client"

say "nor does a repeated command reach a namesake"
add pair
ops cert add pair && key=$(key_of pair) && ops cert revoke pair || fail "revoke pair"
for verb in revoke replace; do expect_fail ops cert $verb pair -- "keys: $key"; done
has_access cluster pair || fail "the namesake was revoked"

say "a refused replacement tells how to replace the valid one, whether or not the revoked file was put aside"
expect_fail ops cert replace pair -- "copy its pair.crt"
cp cluster/pair.crt second && ops cert replace pair && has_access second pair && is_locked_out cluster pair || fail "put aside"
expect_fail ctl cert replace pair -- "copy its pair.crt"
cp second/pair.crt cluster && ctl cert replace pair && has_access cluster pair && is_locked_out second pair || fail "outdated"

say "cert add does not reuse a revoked file, and its advice works"
add machine-n2
key=$(key_of machine-n2) && ops cert revoke "$key" || fail "revoke machine-n2"
expect_fail ctl cert add machine-n2 -- "cert revoke $key"
expect_fail ctl cert add laptop --ssh=127.0.0.1 -- "laptop.crt is revoked"
ctl cert revoke "$key" && add machine-n2 && has_access cluster machine-n2 || fail "no new key"

say "the only one of a name is replaced without its file"
add single
ops cert replace single && has_access second single && is_locked_out cluster single || fail "replace single"
ctl cert add visitor --subtree /home/bob --uid 7 --read-only >cert.log || fail "add visitor"
ops cert replace visitor 2>&1 | grep "guest, read-only  /home/bob as 7:7" || fail "the permissions are not shown"

say "a namesake does not keep a valid administrator from being replaced"
rm -f second/admin.*
ops cert add admin --admin && ctl cert replace admin && has_access second admin || fail "replace admin"

say "a revoked one is told the way back, which leaves no spare key"
ops cert revoke "$(key_of admin)" || fail "revoke admin"
expect_fail ctl cert replace admin -- "admin.conf.next"
raftfsctl -c cluster/admin.conf.next cert revoke "$(sed -n 's/.*keys: //p' .err)" && ctl cert replace admin || fail "no way back"
same "$(key_of admin | wc -l)" 1 "valid keys named admin"

say "two of one name are told apart by their keys"
add twin
ops cert add twin 2>&1 | grep "named twin too" || fail "no warning"
ops cert revoke "$(key_of twin)" || fail "revoke by key"
is_locked_out cluster twin && has_access second twin || fail "the wrong one was revoked"

say "cert list registers what was added offline; the long form needs two pages"
mkdir many && cp cluster/ca.* many && cp cluster/admin.conf many/online && sed '/^peer /d' cluster/admin.conf >many/offline
count=$(by_tier 3 300)
for i in $(seq "$count"); do raftfsctl -c many/offline cert add "many$i" >cert.log || fail "cert add"; done
raftfsctl -c many/online cert list >list || fail "cert list"
same "$(is_listed 'many[0-9]*' | wc -l)" "$count" "listed certificates"

say "a rescued cluster lists only its own"
node_end 1
mv cluster first && raftfsctl rescue "$T/server/n1" "$T/cluster" >rescue.log 2>&1 || fail "rescue"
node_start 1
await_level cluster
same "$(ctl cert list 2>&1 | cut -d ' ' -f 1 | xargs)" "NAME admin ca client machine-n1 n1" "certificates"
