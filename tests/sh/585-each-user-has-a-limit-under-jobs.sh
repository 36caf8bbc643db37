#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# A limit for each user on /jobs counts results, earlier runs and any other file there, and spares other users.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v setfattr >/dev/null || skip "no setfattr"
embedded_mount "$T/mnt" || fail "mount"
as() {
    id=$1
    shift
    setpriv --reuid "$id" --regid "$id" --clear-groups "$@"
}
run() { # UID NAME
    as "$1" cp copy.job "mnt/jobs/$2.job" && timeout 60 cat "mnt/jobs/$2/wait" | cut -d ' ' -f 1
}
seq 100000 >mnt/in # more than half of the limit
printf 'input: /in\nmap: cat\ntries: 1\n' >copy.job
wait_for 20 setfattr -n raftfs.quota.user-bytes -v 1M mnt/jobs || fail "setfattr"

say "an earlier run leaves no space for the next"
same "$(run 4001 ann)" "done" "the first run"
same "$(run 4001 ann)" failed "the second run"
grep -q "Disk quota exceeded" mnt/jobs/ann/error || fail "$(cat mnt/jobs/ann/error)"

say "the user can neither lift the limit nor store files elsewhere in /jobs"
expect_fail as 4001 setfattr -x raftfs.quota.user-bytes mnt/jobs -- "not permitted"
expect_fail as 4001 setfattr -n raftfs.quota.bytes -v 0 mnt/jobs/ann -- "not permitted"
is_refused() { as 4001 cp mnt/in mnt/jobs/.history/stash 2>&1 | grep -q "Disk quota exceeded"; }
is_refused_anew() { rm -f mnt/jobs/.history/stash && is_refused; }
wait_for 20 is_refused_anew || fail "it is stored" # the mount sees what the node has written within a second

say "another user is not affected, and sees only that user's own usage"
same "$(run 4002 bob)" "done" "the other user's job"
same "$(grep -o 'uid 400. in /jobs' mnt/.raftfs/quotas | xargs)" "uid 4001 in /jobs uid 4002 in /jobs" "root's list"
same "$(as 4002 grep -o 'uid .*' mnt/.raftfs/quotas)" "uid 4002 in /jobs" "the user's list"

say "removing earlier runs makes space"
as 4001 rm -rf mnt/jobs/.history/ann.1 mnt/jobs/.history/stash || fail "rm"
is_freed() { awk '/uid 4001 / && $1 < 100000 { found = 1 } END { exit !found }' mnt/.raftfs/quotas; }
wait_for 30 is_freed || fail "$(cat mnt/.raftfs/quotas)"
same "$(run 4001 ann)" "done" "the third run"

say "a user at the limit who has moved a job away does not keep its name from others"
as 4001 rm mnt/jobs/ann.job && as 4001 mv mnt/jobs/ann mnt/jobs/moved || fail "mv"
setfattr -n raftfs.quota.user-files -v 100 mnt/jobs || fail "setfattr"
expect_fail as 4001 sh -c "seq -f mnt/jobs/moved/%g 100 | xargs touch" -- "Disk quota exceeded"
printf 'input: /in\nmap: wc -l\n' >copy.job
same "$(run 4002 ann)" "done" "the other user's job of that name"
unmount "$T/mnt" || fail "unmount"
