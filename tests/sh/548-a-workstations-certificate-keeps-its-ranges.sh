#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# `cert add --uids` makes a guest's certificate, and no later command changes its users and groups.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/directories.sh"
need_fuse
raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port)" >init.log || fail "init"
ops() { at second raftfsctl -c "$T/cluster/ops.conf" "$@"; }
limits() { "$1" cert list | sed -n "s/^$2  *guest[^/]*//p" | sed 's/  (.*//'; } # COMMAND NAME
ranges='/, uids 1000-1999, gids 100,1000-1999'
has_ranges() { same "$(limits "$1" desk)" "$ranges" "the limits after $2"; }

say "wrong options are explained"
refuses() { text=$1 && shift && expect_fail ctl --timeout 1 cert add desk "$@" -- "$text"; }
refuses "uids: ID 0 is root's" --uids 0-1999
refuses "gids: ID 0 is root's" --uids 1000 --gids 100,0
refuses 'not "staff"' --uids 1000 --gids 100,staff
refuses "expected numbers" --uids ''
refuses "give both" --gids 100
refuses "either --uid" --uids 1000 --uid 1000
refuses "root counts as nobody" --uids 1000 --privileged
refuses "takes no other option" --uids 1000 --admin
refuses "uids takes ranges" --uid 1000-1999
refuses "did you mean --gids" --uids 2001 --gid 100
refuses 'separate IDs by commas' --uids 2001 2002
expect_fail ctl cert renew client --gids 100 -- "is for cert add"

say "it needs the cluster, but waits for a new one"
refuses "needs the running cluster" --uids 1000
[ ! -e cluster/desk.key ] || fail "a refusal has left a key"
ctl cert add ops --admin >cert.log || fail "add ops"
send second ops --with-ca
node_start 1
ctl --timeout 60 cert add desk --uids 1500-1999,1000-1499 --gids 1000-1999 --gids 100 >cert.log || fail "add desk"
has_ranges ctl "cert add"
grep -qF "$ranges" cert.log || fail "cert add does not show what it has granted"
expect_fail ctl cert add desk --uids 1000-1999 -- "cert revoke desk"
ctl cert add kiosk --uids 7,9 --subtree /home --read-only >cert.log || fail "add kiosk"
same "$(limits ctl kiosk)" "/home, uids 7,9, gids 7,9" "the default of --gids"
expect_fail ctl cert add desk --uids 1000-1999 --ssh=127.0.0.1 -- "exists with other permissions"

say "a workstation is never the first mount, and the node logs its ranges"
mounts="$mounts $T/desk"
guest_mount desk 2>desk.err &
desk=$!
wait_for 30 grep -q "no files yet" desk.err || fail "it has not waited: $(cat desk.err)"
cluster_mount kv && wait $desk || fail "mount: $(cat desk.err)"
wait_for 30 grep -q 'directory="/" uids=1000-1999 gids=100,1000-1999' n1.log || fail "the node's log"
unmount desk
unmount kv

say "the cluster's list has them, also after a restart"
node_kill 1
node_start 1
await_level cluster
has_ranges ops "a restart"

say "a bundle, a renewal and a replacement keep them"
send third desk
cmp cluster/desk.crt third/desk.crt || fail "the bundle"
ctl cert renew desk >cert.log || fail "renew"
has_ranges ctl "a renewal"
ctl cert replace desk >cert.log || fail "replace"
has_ranges ctl "a replacement"
ops cert replace desk 2>&1 | grep -F "guest  $ranges" || fail "replace without the file"
has_ranges ops "a replacement without the file"

say "so does a new authority"
ops cert rotate >cert.log && ops cert renew --all >cert.log || fail "rotate"
has_ranges ops "a rotation"
