#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# A reason can quote data. No file under /jobs shows it to another user, and a refused job does not hold its name.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
embedded_mount "$T/mnt" || fail "mount"
await_level store
as() { uid=$1 && shift && setpriv --reuid "$uid" --regid 4000 --clear-groups timeout 100 "$@"; }
echo word >mnt/in
word_count @secret >typo && word_count @count >good
is_told_alone() { # UID STATE
    expect_fail as "$1" cp typo mnt/jobs/x.job -- "Invalid argument"
    as "$1" cat mnt/jobs/x/wait | grep -q "^$2 .*@secret" || fail "its user is not told"
    as 4003 cat mnt/jobs/x/wait mnt/jobs/x/* mnt/jobs/last-error >seen 2>&1
    grep -q "^$2 " seen && ! grep -q secret seen || fail "another user sees: $(cat seen)"
}
is_told_alone 4001 failed
as 4001 rm mnt/jobs/x.job && as 4002 cp good mnt/jobs/x.job || fail "the name is taken"
wait_says mnt/jobs/x 'done'
is_told_alone 4002 refused

say "wait also explains a valid spec that the user's group may write"
as 4001 sh -c 'umask 002 && cat good >mnt/jobs/open.job' 2>/dev/null
as 4001 cat mnt/jobs/open/wait | grep -q "^failed .*umask 022" || fail "its user is not told"
as 4001 rm mnt/jobs/open.job && as 4001 cp good mnt/jobs/open.job || fail "follow the advice"
wait_says mnt/jobs/open 'done'
unmount "$T/mnt" || fail "unmount"
