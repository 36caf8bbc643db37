#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store
# A node that may not read or write one of its files says so with the remedy, and keeps its data.
. "$(dirname "$0")/lib.sh"
unprivileged=
[ "$(id -u)" != 0 ] || unprivileged='setpriv --bounding-set=-dac_override,-dac_read_search --inh-caps=-all'
$unprivileged true || skip "cannot drop capabilities"
groups=0
cluster_start 1
await_level cluster
head -c 1000000 /dev/urandom >million
for i in $(seq 18); do ctl put "7:k$i" - <million || fail "put"; done
store=cluster/n1/groups/0
has_table() { find $store -name '*.sst' | grep -q .; }
wait_for 30 has_table || fail "nothing is flushed"
node_kill 1

expect_refusal() { # REMEDY COMMAND...
    remedy=$1
    shift
    timeout 60 "$@" raftfsd -c "$T/cluster/n1.conf" 2>said
    same $? 1 "the exit status"
    grep -q "$remedy" said && ! grep -E 'damaged|input/output|backup' said || fail "$(cat said)"
}
for file in cluster/n1/wal/* $store $store/FORMAT "$store"/MANIFEST-* "$store"/*.sst "$store"/*.pages; do
    chmod u-r "$file" || fail "chmod"
    # shellcheck disable=SC2086
    expect_refusal 'permission denied.*chown' $unprivileged
    chmod u+r "$file"
done
say "RocksDB may not write"
chmod u-w $store
# shellcheck disable=SC2086
expect_refusal chown $unprivileged
chmod u+w $store

say "files that are not the node's may be unreadable"
for dir in cluster/n1/wal cluster/n1/groups $store; do
    install -m 0 /dev/null "$dir/nohup.out" || fail "install"
done
# shellcheck disable=SC2086
$unprivileged raftfsd -c "$T/cluster/n1.conf" >said 2>&1 &
kill_at_end $!
wait_for 60 grep -q 'open gid=0' said || fail "$(cat said)"
is_there() { ctl get 7:k1 | head -c 1000000 | cmp - million; }
wait_for 30 is_there || fail "the value is gone"
