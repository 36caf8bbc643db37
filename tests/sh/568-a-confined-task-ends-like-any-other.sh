#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task
# Limits and signals act on a confined task as on any other, and they cover its /tmp and /dev/shm.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/confinement.sh"
cluster_start 1
mount_for_jobs

job_fails_with "killed by signal 10" signal 'kill -USR1 $PPID; sleep 99'
job_fails_with "the cpu limit is reached" cpu '(while :; do :; done); true' "cpu: 1s"
job_fails_with "the disk limit is reached" disk 'head -c 3M /dev/zero >/tmp/f; true' "disk: 1M"
job_fails_with "No space left" shm 'head -c 65M /dev/zero >/dev/shm/f' "memory: 64M"
job_prints survived kills 'kill -KILL 1 2>&-; kill -TERM 1 2>&-; echo survived'

say "a timeout ends all its processes"
job_fails_with "no progress for 1 s" timeout "setsid tail -f $T/mnt/in >/dev/null & tail -f /dev/null" "timeout: 1s"
! pgrep -f "^tail -f $T/mnt/in" || fail "a process is left"

say "scripts may name files by \$\$"
mkdir mnt/many && for i in 1 2 3 4; do echo $i >mnt/many/$i; done
job_input=/many job_prints 4 numbers 'echo $$' "split: file" "reduce: uniq | wc -l" "reduces: 1"
unmount "$T/mnt" || fail "unmount"
