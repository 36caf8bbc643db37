#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task
# A confined command sees the mounts of its own cluster, and no others. It waits for a late one that it names, but not
# for one that hangs, and keeps none from ending.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/confinement.sh"
empty_dirs /opt /srv
echo "$T/cluster/client.conf /opt/second fuse.raftfs _netdev,x-systemd.automount" >fstab
LIBMOUNT_FSTAB=$T/fstab cluster_start 1
mount_for_jobs
mkdir -p /opt/second /opt/part mnt/dir
embedded_mount "$T/other" && echo text >other/in || fail "mount another store"
submit_job early "cat /opt/second/in"
wait_for 60 grep -q 'task waits job=early' n1.log || fail "the task does not wait: $(cat mnt/jobs/early/error)"
cluster_mount /opt/second && mount --bind mnt/dir /opt/part || fail "mount again"
job_ends early "done" || fail "early is not done: $(cat mnt/jobs/early/error)"
chmod 777 mnt/dir
job_prints "r - w w" mounts "$(rights_at "$T/mnt/in" "$T/other/in" /opt/second/dir /opt/part)"
umount /opt/part || fail "unmount the part"

say "a guest mount never names its cluster, so no task waits for it"
ctl cert add desk --subtree /dir >/dev/null && guest_mount desk || fail "mount a guest"
job_prints text guest "grep -v $T/desk/never/seen"
! grep 'task waits job=guest' n1.log && unmount "$T/desk" || fail "the task has waited"

say "mounts that hang"
mkdir /srv/other && mount --bind other /srv/other || fail "mount the other store in a hidden place"
second=$(mount_pid /opt/second) && stopped="$(server_of "$second") $(server_pid "$T/other")" || fail "no raftfs"
for pid in $stopped; do kill_at_end "$pid" && kill -STOP "$pid"; done
job_prints /opt/second hang "grep -om 1 /opt/second /proc/mounts"
job_prints text named "grep -v /srv/other/never/seen"
for pid in $stopped; do kill -CONT "$pid"; done
umount /srv/other || fail "unmount the hidden mount"

say "an unmount ends raftfs while a command runs"
submit_job stays "touch /opt/second/dir/began; tail -f /dev/null"
wait_for 60 test -e mnt/dir/began || fail "the task does not begin"
unmount /opt/second || fail "unmount"
has_ended() { ! kill -0 "$second"; }
wait_for 10 has_ended || fail "raftfs goes on"
echo kill >mnt/jobs/stays/ctl

say "a mount that does not answer is not taken for an earlier one with its device number"
unmount "$T/other" && cluster_mount "$T/earlier" || fail "mount again"
job_prints text earlier "cat $T/earlier/in" # a task waits for a slow mount only if it names it
second=$(mount_pid "$T/earlier") && unmount "$T/earlier" && wait_for 10 has_ended || fail "unmount"
embedded_mount "$T/other" || fail "mount the other store again"
stopped=$(server_pid "$T/other") && kill_at_end "$stopped" && kill -STOP "$stopped" || fail "no raftfs"
job_prints "" later "grep -o $T/othe[r] /proc/mounts; true"
kill -CONT "$stopped"
unmount "$T/other" && unmount "$T/mnt" || fail "unmount"
