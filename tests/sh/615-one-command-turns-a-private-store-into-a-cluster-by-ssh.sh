#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# init --from --ssh brings the store's files to all machines. It can be repeated, unless the store has changed.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
command -v strace >/dev/null || skip "no strace"
on_machines 3
from="raftfsctl init /srv/raftfs --from $T/store --ssh=ann@"
init="$from $three --mount /mnt/kv --zone a=n1 --zone b=n2 --zone c=n3"
write_store() {
    embedded_mount m && await_level store && echo "$1" >m/file && unmount m && wait_for 60 flock -n store true ||
        fail "write to the store"
}
write_store one

say "wrong nodes create nothing"
expect_fail $from --node n2=10.0.0.2:7001 -- "must be on this machine"
expect_fail $from --node n2=10.0.0.1:7001 --node n1=10.0.0.2:7001 -- "n1 is a replica of the store"
expect_fail $from $three --node n3=10.0.0.3:7002 -- "given twice"
same "$(ls /srv/raftfs)" "" "files"

say "it is killed after the copy, and then finds a machine off"
strace -o /dev/null -P /srv/raftfs/machine-n1.conf.new -e inject=all:signal=KILL $init >init.log 2>&1
[ -d /srv/raftfs/n1/groups ] && [ ! -e /srv/raftfs/client.conf ] || fail "it was not killed there"
sshd_stop 3
expect_fail $init -- "n3=10.0.0.3:7001 is still to be added"
sshd_start 3
$init >init.log 2>&1 || fail "init"
on 3 'grep -qx "zone c" /srv/raftfs/n3.conf' || fail "the zone"

say "the other machines have the files"
await_mount 3 /mnt/kv
systemctl stop raftfsd@n1 || fail "stop n1"
same "$(on 3 cat /mnt/kv/file)" one "the file"

say "later writes to the store are not passed over"
write_store two
expect_fail $init -- "may lack files of this store"
