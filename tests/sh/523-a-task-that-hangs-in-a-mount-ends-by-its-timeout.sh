#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# A command names a path on a mount of its machine that does not answer. The task ends by the job's timeout,
# whether it runs that or not.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
await_level cluster
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
echo text >a/in
printf '#!/bin/sh\ncat\n' >a/cat.sh
chmod 755 a/cat.sh
printf 'input: /in\nmap: %s/b/cat.sh\n' "$T" >a/jobs/first.job # A mount that has never answered is not shown.
grep -q ^done a/jobs/first/wait || fail "$(cat a/jobs/first/error)"
raftfs=$(server_pid "$T/b") || fail "no raftfs"
kill_at_end "$raftfs" # however this ends, it does not stay stopped
kill -STOP "$raftfs"
for job in run named; do
    [ $job = run ] && first= || first="exit 1;"
    printf 'input: /in\ntimeout: 1s\ntries: 1\nmap: %s %s/b/cat.sh\n' "$first" "$T" >a/jobs/$job.job
    timeout 20 cat a/jobs/$job/wait | grep '^failed' || fail "it did not fail: $(cat a/jobs/$job/progress)"
    grep -q "no progress for 1 s" a/jobs/$job/error || fail "not for that reason: $(cat a/jobs/$job/error)"
done
kill -CONT "$raftfs"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
