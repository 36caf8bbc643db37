#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# However a spec with a typo arrives, the next `cat wait` on any mount gives the reason, and an earlier result stays.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
cluster_start 1
await_level cluster
cluster_mount "$T/mnt" && cluster_mount "$T/other" -o writeback || fail "mount"
echo word >mnt/in
redirect() { word_count "$1" >"$2"; }
copy() { word_count "$1" >spec && cp spec "$2"; }
rename() { word_count "$1" >"$2.new" && mv "$2.new" "$2"; }
edit() { { [ ! -e "$2" ] || mv "$2" "$2~"; } && redirect "$@"; }
submit() { # REDUCE PATTERN
    $way "$1" "$mount/jobs/$name.job"
    for reader in "$mount" mnt other; do wait_says "$reader/jobs/$name" "$2"; done
}
for mount in mnt other; do
    for way in redirect copy rename edit; do
        name=$mount-$way && say "$name"
        submit @cuont 'failed .*@cuont'
        submit @conut 'failed .*@conut'
        submit @count 'done'
        submit @cuont 'refused .*@cuont'
        grep -q word "mnt/jobs/$name"/out/part-* || fail "the result is gone"
        submit @count 'done'
    done
done

say "a reader who has come after half a spec gets the result of the whole"
exec 3>mnt/jobs/halves.job
env echo 'input: /in' >&3
exec 4<mnt/jobs/halves/wait
env echo 'map: @words' >&3
exec 3>&-
timeout 100 cat <&4 | grep -q '^done' || fail "the reader has not seen the run"
exec 4<&-

say "the mount restarts between the flush and the release"
exec 3>mnt/jobs/restart.job
word_count @cuont >&3
expect_restart
raftfs --restart "$T/mnt" 3>&- || fail "restart"
exec 3>&-
wait_says mnt/jobs/restart 'failed .*@cuont'

say "a refused job is copied, checked and removed like any other"
redirect @cuont mnt/jobs/halves.job
cp -r mnt/jobs/restart copied && ctl check && rm -r mnt/jobs/restart || fail "cp, check or rm"
unmount "$T/mnt" && unmount "$T/other" || fail "unmount"
