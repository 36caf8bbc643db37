#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey
# All certificates of a cluster end in ten days. health names each, until its advice has been followed.
. "$(dirname "$0")/lib.sh"
for faketime in /usr/lib/*/faketime/libfaketimeMT.so.1; do :; done
[ -e "$faketime" ] || skip "no libfaketime"
FAKETIME=-3640d FAKETIME_DONT_FAKE_MONOTONIC=1 LD_PRELOAD=$faketime \
    raftfsctl init cluster --nodes 1 --port "$(free_port)" >init.log || fail "init"
nodes_start 1

names() { # CONF NAMES: of the certificates that health reports, sorted
    raftfsctl -c "cluster/$1.conf" health >health
    [ "$(sed -n -e 's/^the \(authority\).*/\1/p' -e 's/^\(n1\): its certificate.*/\1/p' \
        -e 's/^\([a-z]*\)\.crt expires.*/\1/p' health | sort | xargs)" = "$2" ]
}
reports() { wait_for 30 names "$@" || fail "with $1.conf, expected $2: $(cat health)"; }

say "an administrator hears of all, a client of those that it depends on"
reports admin "admin authority client n1"
reports client "authority client n1"
reports n1 "authority n1"
ctl health --wait=30 >/dev/null || fail "health --wait waits for a certificate"

say "each is renewed"
ctl cert renew n1 >/dev/null || fail "renew"
reports admin "admin authority client"
ctl cert renew ca >/dev/null || fail "renew"
reports admin "admin client"
ctl cert renew admin client >/dev/null || fail "renew"
wait_for 30 health || fail "not well: $(ctl health)"
