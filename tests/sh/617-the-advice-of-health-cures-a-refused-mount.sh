#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/raftfsd cluster/survey
# The commands that health names for a revoked mount let it go on, without an unmount.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 2
notice() { raftfsctl health --json | jq -er '.findings[] | select(.kind == "mount-refused") | .text' >notice.log; }
no_notice() { raftfsctl health --json | jq -e '.health != "not serving" and all(.findings[]; .kind != "mount-refused")'; }
raftfsctl init --ssh /srv/raftfs --mount /mnt/kv --node n1=10.0.0.2:7001 >init.log 2>&1 || fail "init"
await_mount 2 /mnt/kv

say "the notice names the steps"
wait_for 30 raftfsctl cert revoke machine-n1 || fail "revoke"
wait_for 60 notice || fail "$(raftfsctl health)"
grep -q 'remove NAME.crt and NAME.key there.*raftfsctl cert add NAME --ssh=HOST' notice.log || fail "no advice"

say "they end the notice, and the mount writes again"
ssh 10.0.0.2 rm -f /srv/raftfs/machine-n1.crt /srv/raftfs/machine-n1.key &&
    raftfsctl cert add machine-n1 --ssh=10.0.0.2 >cert.log 2>&1 || fail "the steps"
wait_for 60 no_notice && wait_for 60 on 2 'echo more >/mnt/kv/file' || fail "$(raftfsctl health)"
