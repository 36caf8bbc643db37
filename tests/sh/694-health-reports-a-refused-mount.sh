#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/client cluster/raftfsd cluster/survey fs/fuse
# A mount on a node's machine is reported for as long as the cluster refuses it.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start "$(by_tier 1 3)"
await_level cluster
notices() { ctl health --json | jq -e "[.findings[] | select(.kind == \"mount-refused\" and .health == \"well\")] | length $1"; }
has_logged() { grep "refused at=$T/$1 .*$2" mounts.log; }
mount_as() { ctl cert add "$@" >cert.log && mount_with "$1" -o conf="$T/cluster/$1.conf" || fail "mount $1"; }

say "a renewal, an outage and a restart are no refusal"
mount_as valid
ctl cert renew valid >cert.log || fail "renew"
for k in $(seq "$size"); do node_kill "$k"; done
nodes_start "$size"
expect_restart
wait_for 60 touch valid/file && raftfs --restart "$T/valid" >restart.log && touch valid/file || fail "the mount"
! grep "refused at=" mounts.log n1.log || fail "a false alarm"
unmount "$T/valid"

say "idle mounts of each kind notice a revocation"
mount_as writer
mount_as reader --read-only
mount_as guest --subtree /
notices '== 0' || fail "$(ctl health)"
for name in writer reader guest; do ctl cert revoke $name >cert.log 2>&1 || fail "revoke"; done
for name in writer reader guest; do wait_for 60 has_logged $name revoked || fail "$name"; done
wait_for 30 notices '> 0' || fail "$(ctl health)"

say "the notice leads to the mount points and their logs"
ctl health | grep "node's log.*log= file" || fail "$(ctl health)"
for name in writer reader guest; do wait_for 30 grep "mount-refused at=$T/$name" n1.log || fail "$name"; done

say "a node of another cluster does not count them"
raftfsctl init other --nodes 1 --port "$(free_port)" >init.log || fail "init"
raftfsd -c other/n1.conf >other.log 2>&1 &
kill_at_end $!
wait_for 30 raftfsctl -c other/admin.conf status || fail "the other cluster"
! grep mount-refused other.log || fail "a false alarm" # a node counts before it serves

say "a new key or an unmount ends the notice"
ctl cert add writer >cert.log && unmount "$T/reader" && unmount "$T/guest" || fail "the remedies"
wait_for 60 notices '== 0' || fail "$(ctl health)"

say "so it is with a certificate of a former authority"
mkdir old && cp -p cluster/ca.crt cluster/client.* old && sed -i "s|$T/cluster/|$T/old/|" old/client.conf || fail "copy"
mount_with stale -o conf="$T/old/client.conf" || fail "mount"
{ ctl cert rotate && ctl cert renew --all && ctl cert rotate --finish; } >cert.log || fail "rotate"
# The node loads its new files only when somebody connects, as health does.
wait_for 60 notices '> 0' && wait_for 30 has_logged stale authority || fail "$(ctl health)"
cp cluster/ca.crt cluster/client.crt old && wait_for 60 notices '== 0' || fail "$(ctl health)"
