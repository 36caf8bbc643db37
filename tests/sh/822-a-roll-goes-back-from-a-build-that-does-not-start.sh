#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# `upgrade roll` stops at a bad build and goes back, and a writer sees no error.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
. "$top/tests/lib/roll.sh"
start_cluster 3
start_writer 1

say "it stops at a build that does not start"
break_next_on 2
before=$(processes 3)
roll_fails "n2 does not start" 1 $next
roll_said "n2 does not answer, and is drained"
same "$(processes 3)" "$before" "the processes of the next machine"

say "a node that an administrator drains is no longer the roll's"
on 1 raftfsctl node drain n2 >>setup.log && on 2 systemctl stop raftfsd@n2 || fail "drain"
roll_fails "n2 is drained for maintenance" 1
same "$(drained)" "[2]" "drained nodes"
on 1 raftfsctl node resume n2 >>setup.log || fail "resume"

say "the old archive brings the cluster back, and the other build is deleted"
roll 1 $first || fail "go back"
all_run first 1 2 3
same "$(drained)" "[]" "drained nodes"
same "$(on 2 ls /usr/local/lib/raftfs)" "$(build_of first)" "the builds"
verify_writer 1 3
