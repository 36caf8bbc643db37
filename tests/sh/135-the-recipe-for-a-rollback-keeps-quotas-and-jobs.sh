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
eval "$(recipe raftfs-tasks.7 roll-back | sed '/^  )/q' | sed 's/^\$ //')"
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
}

say "a home that is too large for the quota above it comes back, and so does a directory named jobs"
rm -r "$ann" mnt/home/jobs && mkdir mnt/home/new && touch mnt/home/new/file && roll_back /home monday || fail "roll back"
is_as_on_monday

say "one deleted home comes back, and the others stay as they are"
rm -r "$ann" && echo new >mnt/home/newer && roll_back "${ann#mnt}" monday || fail "roll back"
is_as_on_monday
[ -s mnt/home/newer ] || fail "another's file is gone"

say "a file comes back although the quota has no room for both versions"
head -c 8000000 /dev/urandom >"$ann/thesis" && roll_back "${ann#mnt}" monday || fail "roll back"
is_as_on_monday

say "a directory without a quota comes back"
mkdir mnt/plain && echo old >mnt/plain/file && ctl snapshot take tuesday >/dev/null && rm -r mnt/plain || fail "prepare"
roll_back /plain tuesday && grep -q old mnt/plain/file || fail "roll back"

say "after a rollback of all files the nightly job runs"
rm -r mnt/home mnt/jobs/nightly && roll_back / monday || fail "roll back"
is_as_on_monday
run_job || fail "the job: $(cat mnt/jobs/last-error)"

say "a mistyped or missing name changes nothing"
! roll_back /home mondy 2>/dev/null && ! roll_back /home 2>/dev/null &&
    [ -s "$ann/thesis" ] || fail "it has run"

say "nor does a relative path, or a symbolic link in place of the directory"
echo new >mnt/home/newer && ln -s home mnt/plain || fail "prepare"
(cd "$ann" && ! roll_back . monday 2>/dev/null) && [ -s mnt/home/newer ] || fail "it has rolled back all files"
! roll_back /plain tuesday 2>/dev/null && [ -s mnt/home/newer ] || fail "it has followed the link"

say "nothing is deleted without a new snapshot"
mkdir mnt/projects && ctl snapshot take before-rollback >/dev/null && echo new >mnt/projects/plan || fail "prepare"
! eval "$(recipe raftfs-tasks.7 roll-back | sed '1,/^  )/d; s/^\$ //; s/monday/before-rollback/')" 2>/dev/null &&
    [ -s mnt/projects/plan ] || fail "it has run"
