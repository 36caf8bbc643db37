#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# What an unfinished `upgrade roll` means for the next. sh/819 is the short form.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
. "$top/tests/lib/roll.sh"
start_cluster 4
start_writer 1
roll_until_restart_of 1 n2 $next
earlier=$paused

say "a machine that it has not reached does not undo it unasked"
roll_fails "is unfinished, but this machine has" 4

say "a roll from another machine takes over, and the earlier one stops no node"
roll_until_restart_of 4 n3 $next
same "$(drained)" "[3]" "drained nodes"
before=$(processes 2)
continue_to_failure 1 $earlier
roll_said "another roll has taken over"
same "$(processes 2)" "$before" "the processes of machine 2"
kill_roll 4
roll 4 || fail "the repetition"

say "a repetition starts a node that has failed outside its turn"
roll_until 1 --prune ""
kill_roll 1
set_unit 3 Restart=no
on 3 'kill -KILL $(systemctl show --value -p MainPID raftfsd@n3)' &&
    wait_for 60 on 3 systemctl is-failed raftfsd@n3 || fail "n3 does not fail"
roll 1 && on 3 systemctl -q is-active raftfsd@n3 || fail "the repetition"
verify_writer 1 3

say "after upgrade finish, an abandoned roll no longer excuses bad health"
roll_until 1 --prune ""
kill_roll 1
on 1 raftfsctl upgrade finish >>setup.log && on 3 systemctl stop raftfsd@n3 || fail "finish"
roll_fails "the cluster is not well; see above" 1 --timeout 20
