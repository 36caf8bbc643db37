#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/setup
# raftfsctl cert: further administrators, a new key for the only one, and renew --all. What a certificate may not do
# is refused with a reason.
. "$(dirname "$0")/lib.sh"
cluster_start 1
steal() { # NAME: its files, as stolen.*
    cp "cluster/$1.crt" stolen.crt && cp "cluster/$1.key" stolen.key || fail "copy"
    sed "s|$T/cluster/$1\.|$T/stolen.|" "cluster/$1.conf" >stolen.conf
    raftfsctl -c stolen.conf put 7:key value || fail "the copy does not work"
}
is_shut_out() { expect_fail raftfsctl -c stolen.conf put 7:key value -- "revoked"; }

say "the only administrator gets a new key"
steal admin
expect_fail ctl cert revoke admin -- "cert replace"
: >cluster/admin.key.next # of an interrupted call
ctl cert replace admin >/dev/null || fail "replace"
is_shut_out
ctl check >/dev/null || fail "admin.conf is no administrator's any more"
same "$(stat -c %a cluster/admin.key)" 600 "the mode of the key"

say "also after the thief has revoked it"
ctl cert add second --admin >/dev/null || fail "add"
mkdir thief && cp cluster/admin.crt cluster/second.conf thief || fail "copy"
raftfsctl -c thief/second.conf cert revoke admin >/dev/null || fail "a second administrator revokes the first"
ctl cert replace admin >/dev/null && ctl check >/dev/null || fail "there is no way back in"

say "a client keeps its limits, and its name is free after a revocation"
ctl cert add reader --read-only >/dev/null && ctl cert replace reader >/dev/null || fail "replace"
expect_fail raftfsctl -c cluster/reader.conf put 7:key value -- "may not do this"
steal client
ctl cert revoke client >/dev/null && ctl cert add client >/dev/null || fail "client.conf cannot be made again"
is_shut_out
expect_fail ctl cert add reader --read-only -- "cert replace"
expect_fail ctl cert add reader -- "cert revoke reader"
expect_fail raftfsctl -c thief/second.conf cert renew --all -- "the directory that raftfsctl init made"
expect_fail ctl cert replace n1 -- "node remove n1"
expect_fail ctl cert add other --admin --read-only -- "no other option"

say "a client is told what it needs"
for command in "cert revoke reader" "leader move n1" "node drain n1" "node remove n1" "group create" "check" \
    "backup $T/b" "node add n2=127.0.0.1:$(free_port)"; do
    # shellcheck disable=SC2086 # several words
    expect_fail raftfsctl -c cluster/client.conf $command -- "admin.conf"
done

say "all certificates are renewed at once"
md5sum cluster/*.crt >before
ctl cert rotate >/dev/null && ctl cert renew --all >/dev/null && ctl cert rotate --finish >/dev/null || fail "rotate"
! md5sum -c before 2>/dev/null | grep OK || fail "these were not renewed"
wait_for 10 ctl check || fail "the new certificates do not work"
