#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/base
# The last release knows no ranges of users. It gets no such certificate, and neither misreads nor reissues one.
. "$(dirname "$0")/lib.sh"
need_fuse
need_last_release
raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port)" >init.log || fail "init"
old() (PATH=$released && "$@")
foreign="subject is not one of raftfs"

say "none is made while the cluster can go back"
PATH=$released
node_start 1
await_level cluster
PATH=$present
# The command spends its whole time-out on waiting for the level, and a busy node may not answer within a short one.
reaches_node() {
    ctl --timeout 2 cert add desk --uids 1000-1999 2>refusal && return
    ! grep "needs the running cluster" refusal
}
refused() {
    wait_for 20 reaches_node && [ ! -e cluster/desk.crt ] && grep -q "needs feature level $((its_level + 1))" refusal ||
        fail "it is not refused for the level: $(cat refusal)"
}
refused
ctl upgrade hold >ctl.log || fail "upgrade hold"
node_end 1
cp -a cluster/n1 held
node_start 1
await_level cluster
refused
ctl upgrade finish >ctl.log && ctl cert add desk --uids 1000-1999 >ctl.log || fail "add"

say "its raftfsctl and its mount refuse the file"
cp cluster/desk.crt made.crt
expect_fail old ctl cert renew desk -- "$foreign"
expect_fail old ctl cert renew --all -- "$foreign"
expect_fail old ctl cert replace desk -- "$foreign"
cmp cluster/desk.crt made.crt || fail "the certificate has changed"
mounts="$mounts $T/desk"
expect_fail old guest_mount desk -- "$foreign"

say "a cluster that is restored to the time before does not list it, so its raftfsctl cannot replace it"
node_end 1
rm -r cluster/n1 && mv held cluster/n1
node_start 1
await_level cluster
cluster_mount kv && guest_mount desk && unmount desk && unmount kv || fail "mount"
ctl cert list >list 2>&1 && ! grep warning list || fail "cert list"
mv cluster/desk.crt made.crt
ctl cert list | grep '^desk ' && fail "it is listed"
expect_fail old ctl cert replace desk -- "no valid certificate named desk"

say "its node refuses the mount"
mv made.crt cluster/desk.crt
node_end 1
PATH=$released
node_start 1
PATH=$present
guest_mount desk 2>desk.err &
kill_at_end $!
wait_for 30 grep -q "$foreign" n1.log || fail "the node does not refuse it"
! mountpoint -q desk || fail "it is mounted"
