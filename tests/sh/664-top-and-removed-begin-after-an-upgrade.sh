#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/activity
# New mounts work with a node of a release that knows no reports. They deliver their records once it is upgraded.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/activity.sh"
need_fuse
need_release "$(by_tier d97c76f 5368616e)"
add_guest() {
    ctl cert add guest --subtree / >/dev/null && guest_mount guest && touch guest/other && rm guest/other || fail "a guest"
}
PATH=$released
cluster_start 1
[ "$its_level" = 1 ] || await_level cluster
PATH=$present
cluster_mount "$T/mnt" && touch mnt/early && rm mnt/early || fail "a mount"
[ "$its_level" = 1 ] || add_guest
expect_fail ctl top -- "needs feature level 8"
expect_fail ctl removed /early -- "needs feature level 8"

node_end 1
node_start 1
expect_record /early '.command == "rm"'
[ "$its_level" != 1 ] || add_guest # the first release serves none
names_command() { touch guest/late && rm guest/late && has_record /late '.guest and .command == "rm"'; }
wait_for 60 names_command || fail "the guest names no command: $(ctl removed /late 2>&1)"
