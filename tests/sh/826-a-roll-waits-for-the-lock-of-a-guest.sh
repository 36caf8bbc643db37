#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# A guest of n3 that runs 0.7.0 locks a file after `upgrade roll` has begun. sh/818 is the short form.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
need_release abe2c656
. "$top/tests/lib/roll.sh"
add_archive released
start_cluster 5
on 1 raftfsctl cert add laptop --subtree / --ssh=host5 --mount /mnt/kv >>setup.log 2>&1 || fail "add a guest"
await_mounts 5
on 5 'umount /mnt/kv && cp --remove-destination /run/work/released/bin/raftfs /usr/local/bin/raftfs &&
    ip route add prohibit 10.0.0.1 && ip route add prohibit 10.0.0.2 && mount /mnt/kv && ip route flush type prohibit' || fail "let the guest begin at n3"
is_reported() { on 1 raftfsctl status --json | grep -q guests_locking; }
await_waiting() { wait_for 300 grep -q "waiting, because a guest of n3" "$1" || fail "the roll does not wait"; }

say "it waits before it drains the guest's node"
roll_until_restart_of 1 n2 $next
earlier=$paused
on 5 'mkfifo /run/unlock && flock /mnt/kv/lock cat /run/unlock' &
holder=$!
wait_for 60 is_reported || fail "no node reports the lock"
on 1 rm /run/paused
await_waiting paused1.log
same "$(drained)" "[]" "drained nodes"

say "a second roll gives up at its timeout, and knows how far the first has come"
roll_fails "a guest of n3 keeps a file locked" 4 $next --timeout 10
roll_said "n2 runs it"
roll_said "n3 is unfinished"

say "a roll that gets no answer from the node does not assume that the lock was released"
: >roll.log
roll 4 $next --timeout 45 &
rolling=$!
await_waiting roll.log
link_down 4
! wait $rolling || fail "the roll succeeds"
roll_said "n3 does not say whether its guests hold locks: it does not answer"
on 1 'flock -n -E 42 /mnt/kv/lock true'
same $? 42 "the status of another flock"

say "the first roll, which was replaced while it waited, drains nothing"
on 5 ': >/run/unlock' && wait $holder || fail "unlock"
! wait $earlier && grep -q "another roll has taken over" paused1.log || fail "the first roll goes on"
same "$(drained)" "[]" "drained nodes"

say "once the guest is upgraded, a repetition finishes while it keeps a lock"
on 5 '/run/work/first/install --replace && raftfs --restart /mnt/kv' >>setup.log 2>&1 || fail "upgrade the guest"
on 5 'exec 3>/mnt/kv/lock && flock 3 && cat /run/unlock && echo kept >&3' &
holder=$!
is_locked() { on 1 'flock -n -E 42 /mnt/kv/lock true; [ $? = 42 ]'; }
wait_for 60 is_locked || fail "the guest gets no lock"
roll 1 || fail "the repetition"
is_locked && on 5 ': >/run/unlock' && wait $holder || fail "the guest has lost its lock"
all_run next 1 2 3
