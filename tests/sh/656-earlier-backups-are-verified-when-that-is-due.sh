#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup
# backup --verify-every reads the chain only when its time is over, or when another command has found damage.
. "$(dirname "$0")/lib.sh"
cluster_start 1
await_level cluster
head -c 500000 /dev/urandom | ctl put 9:key - || fail "put"
nightly() { ctl backup --verify-every 7d "$1" >/dev/null; }
ctl backup b >/dev/null && ctl backup --full --json b >made && nightly b || fail "backup"
full=$(jq -r .name made)
printf 'other bytes' | dd of="b/$full" bs=1 seek=250000 conv=notrunc 2>/dev/null
copy() { rm -rf c && cp -r b c || fail "copy"; }

say "within the time the chain is not read, and the time does not start anew"
cp b/verified noted
nightly b || fail "it has read the damage"
cmp noted b/verified || fail "the note has changed"

say "afterwards the damage is found"
copy
sed -i "s/^time=.*/time=$(date -d '8 days ago' +%s)/" c/verified
expect_fail nightly c -- "a full backup was made instead"
nightly c || fail "the next night"

say "other commands do not trust the note, and make the next backup verify"
for command in "verify c" "verify c/$full" "prune --keep 1 c" "--since c/$full -"; do
    copy
    # shellcheck disable=SC2086
    expect_fail ctl backup $command -- "$full is damaged"
    expect_fail nightly c -- "a full backup was made instead"
done

expect_fail ctl backup --verify-every 7 b -- "expected a time"
expect_fail ctl backup --verify-every 7d - -- "needs a directory"
expect_fail ctl backup --verify-every 7d --trust-base b -- "contradicts"
expect_fail ctl backup --keep-within 7d b -- "is for backup prune"
