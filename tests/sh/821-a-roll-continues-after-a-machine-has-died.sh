#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# A machine dies during its turn in `upgrade roll`, and a writer sees no error.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
. "$top/tests/lib/roll.sh"
start_cluster 3
start_writer 1

say "it stops when a machine dies"
roll_until_restart_of 1 n3 $next
power_off 3
continue_to_failure 1 $paused
roll_said "The cluster serves"
roll_said "n3 does not answer, and is drained"

say "it finishes once that is back"
power_on 3
await_mounts 3
roll 1 || fail "the repetition"
all_run next 1 2 3
same "$(drained)" "[]" "drained nodes"
verify_writer 1 3
