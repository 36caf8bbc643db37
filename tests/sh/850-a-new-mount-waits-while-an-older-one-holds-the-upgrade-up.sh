#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse cluster/ctl cluster/survey
# The nodes of a cluster of 0.6.0 get the present version while an old mount keeps running. A new mount and a new guest
# say why they wait, and outlast their usual patience. raftfsctl says why, too. After `upgrade finish` both mount.
. "$(dirname "$0")/lib.sh"
need_fuse
need_release bffc5595

finds() { ctl health --json | jq -e --arg kind "$1" 'any(.findings[]; .kind == $kind)'; }

PATH=$released
cluster_start 3
await_level cluster
ctl cert add guest-of-all --subtree / >/dev/null || fail "cert add"
cluster_mount old && echo kept >old/file && sync old/file || fail "the old mount"
PATH=$present

say "the new raftfsctl does not take old nodes for dead"
ctl health >said
same "$(grep -c 'cannot be asked' said)" 3 "nodes of another version"

say "one new node does not blame the others"
node_end 3 && node_start 3
wait_for 30 finds upgrade-waits && finds other-version && ! finds node-down || fail "health: $(ctl health)"

say "all nodes are new"
for i in 1 2; do node_end $i; done
for i in 1 2; do node_start $i; done
mkdir new guest && mounts="$mounts $T/new $T/guest" || fail "mkdir"
cluster_mount new 2>new.said &
new=$!
RAFTFS_GUESTS=guest cluster_mount guest 2>guest.said &
guest=$!
wait_for 30 grep 'waiting for the cluster: .*the upgrade waits' new.said || fail "the mount says: $(cat new.said)"
wait_for 30 grep 'waiting for the cluster: .*the upgrade waits' guest.said || fail "the guest says: $(cat guest.said)"
expect_fail ctl --timeout 20 check -- "does not serve this version yet: node n"
finds upgrade-waits && finds too-old || fail "health: $(ctl health)"

say "upgrade finish ends the wait"
ctl upgrade finish || fail "upgrade finish"
wait $new || fail "the mount gave up: $(cat new.said)"
wait $guest || fail "the guest gave up: $(cat guest.said)"
same "$(cat new/file guest/file | xargs)" "kept kept" "the file"
