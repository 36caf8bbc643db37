#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# When cert revoke returns, each node refuses the certificate, or the command has named it.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/namespaces.sh"
net_make 3
net_cluster_init
for i in 1 2 3; do echo "http 0.0.0.0:7100" >>"cluster/n$i.conf"; done
nodes_start 3
late=$(($(leader) % 3 + 1))
for name in first second spare1 spare2 third; do ctl cert add $name >/dev/null || fail "add $name"; done
metrics() { # NAME: what the late node answers to its key
    $(ns_exec c) curl -sk --cert "cluster/$1.crt.revoked" --key "cluster/$1.key.revoked" -o /dev/null -w '%{http_code}' \
        "https://$(net_address "n$late"):7100/metrics"
}

say "it waits for a node that is behind"
cut_off "n$late"
ctl --timeout 120 cert revoke first >out 2>err &
revoker=$!
is_revoked() { ctl cert list >list && ! grep "^$1 .*[0-9]$" list; }
wait_for 60 is_revoked first || fail "it is not revoked"
wait_for 60 grep -q "waiting for n$late to apply the revocation" out || fail "it does not say what it waits for: $(cat out err)"
net_heal
wait $revoker || fail "revoke: $(cat err)"
same "$(metrics first)" 403 "the answer of n$late"
! grep "n$late" err || fail "n$late is named"

say "it names a node that stays behind"
cut_off "n$late"
# The time that it waits for that node also limits each of its requests, and a busy machine can be slower.
for name in second spare1 spare2; do
    ctl --timeout 3 cert revoke $name >out 2>err
    status=$?
    grep -E "no answer in time|does not answer|finds no leader|cannot be asked" err || break
done
[ "$status" = 0 ] || fail "revoke: $(cat err)"
same "$(metrics "$name")" 200 "the answer of n$late"
grep -q "n$late has not applied" err || fail "n$late is not named: $(cat err)"

say "and one that does not answer"
node_kill "$late"
ctl cert revoke third >out 2>err || fail "revoke: $(cat err)"
same "$(grep -o 'n[0-9] does not answer' err)" "n$late does not answer" "the nodes that it names"
