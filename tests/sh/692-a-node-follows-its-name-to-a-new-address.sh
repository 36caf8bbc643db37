#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/raftfsd cluster/http
# While a machine has no address, its own name means loopback. Its servers must not stay there.
. "$(dirname "$0")/lib.sh"
need_own_network
command -v curl >/dev/null || skip "no curl"
[ -n "${OWN_HOSTS:-}" ] || {
    OWN_HOSTS=1 unshare --mount sh "$top/tests/sh/${0##*/}"
    exit
}
means() { printf '%s store\n' "$@" >hosts; }
means 127.0.0.2 && echo 'hosts: files' >nsswitch
mount --bind hosts /etc/hosts && mount --bind nsswitch /etc/nsswitch.conf || skip "cannot replace /etc/hosts"
raftfsctl init "$T/cluster" --node n1=store:7001 >init.log 2>&1 || fail "init"
sed -i '/^http /d' cluster/n1.conf && echo 'http store:7080' >>cluster/n1.conf
serves_at() { sed "s/store:/$1:/" cluster/admin.conf >at.conf && raftfsctl -c at.conf --timeout 1 put 7:key value; }
fetch() { curl -fgks --noproxy '*' "$@"; }
has_page_at() { fetch --cert cluster/client.crt --key cluster/client.key "https://$1:7080/metrics"; }

say "a cluster on loopback serves"
node_start 1
wait_for 30 serves_at store && wait_for 30 fetch http://127.0.0.2:7080/metrics || fail "loopback"

say "the name may come before the address; the page then asks for a certificate"
means 192.0.2.1
wait_for 30 grep "now means 192.0.2.1" n1.log && ip address add 192.0.2.1/32 dev lo || fail "no warning"
wait_for 30 serves_at 192.0.2.1 && wait_for 30 has_page_at 192.0.2.1 || fail "$(ss -ltn)"
! fetch https://192.0.2.1:7080/metrics && ! fetch -H 'Host: localhost' http://192.0.2.1:7080/metrics || fail "it is open"

if ip address add 2001:db8::1/128 dev lo; then
    say "it follows to IPv6, and still serves those who know the former address"
    means 2001:db8::1
    wait_for 30 serves_at '[2001:db8::1]' && wait_for 30 has_page_at '[2001:db8::1]' || fail "$(ss -ltn)"
    wait_for 30 serves_at 192.0.2.1 || fail "the former address"
fi

for i in $(seq 3 "$(by_tier 2 12)"); do # more than it has sockets for
    means "127.0.0.$i"
    wait_for 30 serves_at "127.0.0.$i" || fail "$(ss -ltn)"
done
node_end 1
