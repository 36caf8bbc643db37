#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# The coordinator removes a job's hidden directories after the job has ended. `rm -r` or `cp -r` right after `wait`
# must not meet files that vanish.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount mnt || fail "mount"
printf 'a,2\nb,1\n' >mnt/in

for reduces in 1 20 20; do
    printf 'input: /in\nsort: -t, -k2,2n\nreduce: @identity\nreduces: %s\n' $reduces >mnt/jobs/j.job
    read -r state _ <mnt/jobs/j/wait
    same "$state $(echo mnt/jobs/j/.[a-z]*)" "done mnt/jobs/j/.[a-z]*" "the state, and hidden directories"
    ls -l mnt/jobs/j >/dev/null || fail "ls -l"
done
rm -r mnt/jobs/j || fail "rm -r"
