#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# With --with-ca, the machine that ran init can be lost.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 3
raftfsctl init /srv/raftfs --ssh=ann@ $three >init.log 2>&1 || fail "init"
grep -q '^10.0.0.1: ready' init.log || fail "a user is named for this machine"
expect_fail raftfsctl node add n3=10.0.0.2:7002 --ssh -- "n3 is taken"
raftfsctl -c /srv/raftfs/admin.conf put 1:k kept && raftfsctl cert add web1 --ssh=host3 >cert.log || fail "put, cert add"
expect_fail raftfsctl cert add ops --with-ca --ssh=host2 -- "--admin"
raftfsctl cert add ops --admin --ssh=host2 >cert.log || fail "cert add --admin"
on 2 test ! -e /srv/raftfs/ca.key || fail "ca.key was sent unasked"
raftfsctl cert add ops --admin --with-ca --ssh=host2 >cert.log || fail "cert add --with-ca"
same "$(on 2 'cd /srv/raftfs && echo *.key')" "ca.key client.key machine-n2.key n2.key ops.key" "keys"

say "a later certificate can be revoked there"
raftfsctl cert add late >cert.log || fail "cert add late"
on 2 raftfsctl cert revoke late || fail "revoke late"

on 2 cp /srv/raftfs/ops.conf /srv/raftfs/stale
replace='raftfsctl --timeout 300 node replace n1 n4=10.0.0.1:7001 --ssh --mount /mnt/kv'
expect_fail on 2 $replace -- "is in use"
erase 1

say "a replacement whose ssh breaks is continued"
on 2 'cat >/root/checks-only' <<'END'
case $* in *--check) exec ssh "$@" ;; *) exit 255 ;; esac
END
expect_fail on 2 'RAFTFS_SSH="sh /root/checks-only"' $replace -- "run the same command again"
on 2 $replace >replace.log 2>&1 || fail "node replace"
same "$(on 2 raftfsctl node list | awk '$3 == "voter" { print $1 }' | sort | xargs)" "n2 n3 n4" "voters"
same "$(raftfsctl get 1:k)" kept "the key"
await_mount 1 /mnt/kv

say "check goes by the members, not by the configuration"
agree() { on 2 raftfsctl -c /srv/raftfs/stale check >check.log 2>&1; }
wait_for 60 agree && grep -q '^3 replicas agree' check.log || fail "check"

say "certificates of the lost machine can be revoked"
on 2 'raftfsctl cert revoke admin && raftfsctl cert revoke web1' >revoke.log 2>&1 || fail "revoke"
is_revoked() { on 3 raftfsctl -c /srv/raftfs/web1.conf health 2>&1 | grep revoked; }
wait_for 30 is_revoked || fail "web1 is still accepted"
expect_fail on 2 raftfsctl cert add web1 --ssh=host3 -- "web1.key differs"

say "a refused replacement removes nothing"
erase 1
for ssh in --ssh ''; do expect_fail on 2 raftfsctl node replace n4 n1=10.0.0.1:7001 $ssh -- "never used twice"; done
on 2 raftfsctl --timeout 60 node list | grep '^n4 .*voter' || fail "n4 is gone"
