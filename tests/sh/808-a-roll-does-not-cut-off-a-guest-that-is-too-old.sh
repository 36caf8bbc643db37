#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# Upgraded nodes turn the guest on machine 4 away. `upgrade roll` leaves it the last old node, unless it is told not to.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
need_last_release
. "$top/tests/lib/roll.sh"
add_archive released
start_cluster 4 released
pretend_older "$shared/released/bin/raftfs" "$shared/older-raftfs"
on 1 raftfsctl cert add laptop --subtree / --ssh=host4 --mount /mnt/kv >>setup.log 2>&1 || fail "add a guest"
await_mounts 4
on 4 'umount /mnt/kv && cp --remove-destination /run/work/older-raftfs /usr/local/bin/raftfs && mount /mnt/kv' ||
    fail "make the guest older"
await_well
roll_ctl=/run/work/first/sbin/raftfsctl

say "it stops before the last node, and the guest sees no error"
start_writer 4
roll_fails "n3 is not upgraded, because that would cut off the guests" 1 $first
roll_said "host4:/mnt/kv, from 10.0.0.4 (laptop), supports only feature level $((its_level - 1))"
roll_said "n3 has not had its turn"
all_run first 1 2
same "$(drained)" "[]" "drained nodes"
verify_writer 4 1

say "with --break-guest-locks it finishes, and says whom it cuts off"
roll 1 $first --break-guest-locks || fail "the repetition"
roll_said "host4:/mnt/kv, from 10.0.0.4 (laptop)"
roll_said "They will be cut off"
all_run first 1 2 3

say "the guest mounts again with the new version"
on 4 'umount /mnt/kv && /run/work/first/install --replace && mount /mnt/kv && cmp /mnt/kv/from4/open /root/written/open' \
    >>setup.log 2>&1 || fail "upgrade the guest"
