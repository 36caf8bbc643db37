#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/raftfsd
# Debian's installer maps a machine's own name to 127.0.1.1. init --ssh and the node say how to correct that.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 2
init='raftfsctl init /srv/raftfs --node n1=host1:7001 --node n2=host2:7001'
remedy='/etc/hosts, replace that line by `10.0.0.2 host2'
on 2 'sed -i "s/^10.0.0.2 /127.0.1.1 /" /etc/hosts'
expect_fail $init --ssh -- "$remedy"
same "$(ls /srv/raftfs)$(on 2 ls /srv/raftfs)" "" "files after the refusal"

say "a node that is set up by hand warns"
$init >init.log && tar c -C /srv/raftfs ca.crt n2 n2.conf n2.crt n2.key | on 2 tar x -C /srv/raftfs || fail "copy"
on 2 systemctl start raftfsd@n2 || fail "start"
has_warned() { on 2 journalctl -u raftfsd@n2 | grep -F "$remedy"; }
wait_for 30 has_warned || fail "no warning"

say "the remedy works"
on 2 'sed -i "s/^127.0.1.1 /10.0.0.2 /" /etc/hosts && systemctl stop raftfsd@n2'
$init --ssh --timeout 120 >init.log 2>&1 || fail "init"
