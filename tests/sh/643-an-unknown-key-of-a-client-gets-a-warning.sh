#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/client fs/fuse
# A mount and raftfsctl name an unknown key, and work. Generated files, and the options acl and user_xattr, get no word.
. "$(dirname "$0")/lib.sh"
need_fuse
groups=0
cluster_start 1
await_level cluster
for name in admin client n1; do raftfsctl -c cluster/$name.conf status 2>>said || fail "status with $name.conf"; done
mount_with quiet -o "conf=$T/cluster/client.conf,acl,user_xattr" 2>>said || fail "mount: $(cat said)"
same "$(grep -v '^raftfs: waiting for the cluster' said)" "" "warnings" # a busy node may answer late

echo 'read-form any' >>cluster/client.conf
raftfsctl -c cluster/client.conf status 2>>said && mount_with warned -o "conf=$T/cluster/client.conf" 2>>said ||
    fail "$(cat said)"
same "$(grep -c 'warning: .*client.conf:[0-9]*: unknown key "read-form"; did you mean "read-from"' said)" 2 "warnings"
