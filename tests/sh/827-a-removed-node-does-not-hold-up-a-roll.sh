#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# The administrator's config still names a node that was removed and stopped. sh/818 is the short form.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
. "$top/tests/lib/roll.sh"
start_cluster 3
on 1 'raftfsctl node add n4=10.0.0.3:7002 --learner --force --ssh &&
    cd /srv/raftfs && cp admin.conf earlier.conf && grep :7002 earlier.conf' >>setup.log 2>&1 || fail "add n4"
await_well
on 1 raftfsctl node remove n4 >>setup.log 2>&1 && on 3 systemctl stop raftfsd@n4 || fail "remove n4"
await_well

roll 1 $next -c /srv/raftfs/earlier.conf || fail "the roll"
all_run next 1 2 3
