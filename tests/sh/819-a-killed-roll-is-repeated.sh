#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# `upgrade roll` is killed and repeated, and a writer sees no error.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
. "$top/tests/lib/roll.sh"
start_cluster 3
start_writer 1

say "it tells where an edited unit is kept"
on 2 'echo "# edited" >>/usr/local/lib/systemd/system/raftfsd@.service'
roll_until_restart_of 1 n2 $next
grep -q '^10.0.0.2: .* kept as raftfsd@.service.old' paused1.log || fail "no notice"

say "a repetition finishes the drained node, and skips what is done"
kill_roll 1
same "$(drained)" "[2]" "drained nodes"
on 1 raftfsctl upgrade | grep -q "roll to $(build_of next) is unfinished" || fail "upgrade does not say so"
on 1 raftfsctl health | grep -q "^n2 is drained.*roll is unfinished" || fail "health does not say so"
upgraded=$(processes 1)
roll 1 || fail "the repetition"
all_run next 1 2 3
same "$(drained)" "[]" "drained nodes"
same "$(processes 1)" "$upgraded" "the processes that ran the build already"
verify_writer 1 3

say "a roll within one level leaves no hold"
same "$(on 1 raftfsctl upgrade --json | jq .level_held)" false "the hold"

say "a machine with an older archive does not downgrade the others unasked"
on 1 /run/work/first/install >>setup.log || fail "install"
roll_fails "is later than" 1
roll_said "Nothing was changed."
