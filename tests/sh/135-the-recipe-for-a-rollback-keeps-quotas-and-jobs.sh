#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man fs/quota
# The rollback of raftfs-tasks(7) brings a deleted home back with its limits, and leaves the root's jobs alone.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
command -v rsync >/dev/null || skip "no rsync"
cluster_start 1
await_level cluster
cluster_mount mnt || fail "mount"
export RAFTFS_CONF="$T/cluster/admin.conf"
eval "$(recipe raftfs-tasks.7 roll-back | sed '$d; s/^\$ //')"
ann="mnt/home/ann b"
limit() { getfattr --only-values -n "raftfs.quota.$1" "$2"; }
run_job() { printf 'input: /words\nmap: @words\nreduce: @count\n' >job && cp job mnt/jobs/nightly.job && grep -q ^done mnt/jobs/nightly/wait; }

mkdir -p "$ann/jobs" mnt/home/jobs && echo text >mnt/words && echo mine >mnt/home/jobs/list || fail "write"
setfattr -n raftfs.quota.user-bytes -v 1M mnt/home && setfattr -n raftfs.quota.bytes -v 9M "$ann" &&
    setfattr -n raftfs.quota.files -v 99 "$ann" || fail "set the quotas"
head -c 4000000 /dev/urandom >thesis && cp thesis "$ann" && run_job && ctl snapshot take monday >/dev/null || fail "prepare"
is_as_on_monday() {
    same "$(limit bytes "$ann") $(limit files "$ann") $(limit user-bytes mnt/home)" "9437184 99 1048576" "the limits"
    cmp thesis "$ann/thesis" && [ -s mnt/home/jobs/list ] && [ ! -e mnt/home/new ] || fail "the files"
    ctl snapshot remove before-rollback >/dev/null || fail "no snapshot before the rollback"
}

say "a home that is too large for the quota above it comes back, and so does a directory named jobs"
rm -r "$ann" mnt/home/jobs && mkdir mnt/home/new && touch mnt/home/new/file && roll_back mnt/home monday || fail "roll back"
is_as_on_monday

say "after a rollback of all files the nightly job runs"
rm -r mnt/home mnt/jobs/nightly && roll_back mnt monday || fail "roll back"
is_as_on_monday
run_job || fail "the job: $(cat mnt/jobs/last-error)"

say "a mistyped or missing name changes nothing"
! roll_back mnt/home mondy 2>/dev/null && ! roll_back mnt/home 2>/dev/null &&
    [ -s "$ann/thesis" ] && [ ! -e mnt/.snap/before-rollback ] || fail "it has run"
