#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# init, cert add and node add set up other machines by real ssh, and send each only its own keys.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 4
keys_on() { on "$1" 'cd /srv/raftfs && echo *.key'; }

say "init"
expect_fail raftfsctl health -- "which cluster?"
raftfsctl init --ssh /srv/raftfs --mount /mnt/kv $three >init.log 2>&1 || fail "init"
grep -q 'set jobs' init.log || fail "init does not say who may run jobs"
for k in 1 2 3; do
    on $k test -e /run/units/enabled/raftfsd@n$k || fail "n$k does not start at boot"
    await_mount $k /mnt/kv
done
echo hello >/mnt/kv/file || fail "write"
same "$(on 3 cat /mnt/kv/file)" hello "the file on machine 3"
same "$(keys_on 2)" "machine-n2.key n2.key" "the keys of a node"

say "-c has a default, except for commands that write"
on 2 raftfsctl health --wait >health.log || fail "health with client.conf"
expect_fail raftfsctl put 1:k v -- "has no default"
raftfsctl restore --help | grep -q -- '--conf.*(required)' || fail "the help of restore names a default for -c"
expect_fail env RAFTFS_CONF=/srv/other.conf raftfsctl status -- /srv/other.conf
same "$(raftfsctl help node)" "$(raftfsctl node --help)" "help for a command"
same "$(raftfsctl help)" "$(raftfsctl --help)" "help"

say "a client, through sudo"
for round in 1 2; do
    raftfsctl cert add web1 --ssh=ann@host4 --mount '/mnt/my files' >cert.log 2>&1 || fail "cert add, round $round"
    same "$(on 4 'cat /mnt/my*/file')" hello "the file on the client"
done
same "$(on 4 grep -c /mnt/my /proc/mounts)" 1 "mounts on the client"
same "$(keys_on 4)" web1.key "the keys of a client"
expect_fail raftfsctl cert add web1 --read-only --ssh=host4 -- "other permissions"

say "a mount that does not name the cluster says so"
on 4 'mkdir /mnt/own && raftfs /mnt/own && umount /mnt/own' 2>own.log || fail "private store"
grep -q 'private store.*raftfs /srv/raftfs/web1.conf /mnt/own' own.log || fail "no notice"

say "a machine with two disks is added only when they are there"
add='raftfsctl --timeout 300 node add n4=10.0.0.4:7001,/disk/a,/disk/b --ssh'
expect_fail $add -- "mount the disk there first"
same "$(raftfsctl node list | grep -c ^n)" 3 "nodes after the refusal"
on 4 mkdir -p /disk/a /disk/b
for round in 1 2; do $add >add.log 2>&1 || fail "node add, round $round"; done
on 4 test -d /disk/b/n5/wal || fail "n5 is not on its disk"
raftfsctl node list | grep '^n5 *10.0.0.4:7002 .* 10.0.0.4$' || fail "node list: $(raftfsctl node list)"
