#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task
# Nodes with fewer rights: root as under the unit, root in a container, and an ordinary user. No task runs
# unconfined by accident.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/confinement.sh"
programs_for_all programs
PATH=$T/programs:$PATH
empty_dirs /srv
cluster_start 1
mount_for_jobs
printf 'cat "$(realpath "$0")" | wc -l\n' >mnt/script.sh

start_under() { # COMMAND...
    "$@" raftfsd -c "$T/cluster/n1.conf" >>n1.log 2>&1 &
    pid_1=$! nodes="$nodes $!"
    kill_at_end $!
    wait_for 30 ctl status || fail "the node does not start"
}
start_in_container() { start_under unshare --pid --kill-child --mount-proc setpriv --bounding-set -sys_admin; }
end_container() { pkill -P "$pid_1" && wait "$pid_1" || fail "the node does not end"; }
uses_loopback="perl -MIO::Socket -le '\$s = IO::Socket::INET->new(LocalAddr => q(127.0.0.1:7000), Listen => 1);\
 print q(connected) if IO::Socket::INET->new(q(127.0.0.1:7000))'"

say "root without CAP_NET_ADMIN"
node_end 1
start_under setpriv --bounding-set -net_admin
job_prints "- connected" unit "$(rights_at /srv); $uses_loopback"

say "root that may not make mounts, on the machine itself"
node_end 1
if [ "$(readlink /proc/self/ns/pid)" = 'pid:[4026531836]' ]; then
    start_under setpriv --bounding-set -sys_admin
    printf 'input: /in\nmap: cat\n' >mnt/jobs/hardened.job
    timeout 100 grep ^failed mnt/jobs/hardened/wait || fail "the command has run"
    grep -F 'set job-access all' mnt/jobs/hardened/error || fail "$(cat mnt/jobs/hardened/error)"
    node_end 1
fi

say "the same in a container"
start_in_container
job_prints "r 1" container "$(rights_at /srv); sh script.sh" "files: /script.sh"
open_dir=$(readlink cluster/n1/mr/open-dir) || fail "no directory for tasks"
! flock -n "$open_dir" true || fail "systemd-tmpfiles would remove $open_dir when it is old"
end_container
[ ! -e "$open_dir" ] || fail "$open_dir is left"

say "the same, with its data on a mount of its own"
mount --bind cluster cluster || fail "mount"
start_in_container
job_prints 1 volume "sh script.sh" "files: /script.sh"
end_container

say "the same, where no program runs in /var/tmp"
mount --bind -o noexec /var/tmp /var/tmp || fail "mount"
start_in_container
job_prints ran noexec "cp /bin/echo .; ./echo ran"
end_container
umount /var/tmp cluster || fail "unmount"

say "an ordinary user"
as_job_user unshare -U true || skip "users may make no user namespace"
chown -R $job_uid cluster || fail "chown"
start_under setpriv --reuid $job_uid --regid $job_uid --clear-groups
job_prints "- - w text 1 connected" user \
    "$(rights_at /srv "$T/cluster/n1.key" /tmp); cat $T/mnt/in; sh script.sh; $uses_loopback" "files: /script.sh"
echo 1 >/srv/table
job_fails_with "job-access '/srv/table'" hidden 'test -f /srv/table; cat'
job_prints 0000000000000000 capabilities 'awk "/^CapPrm/ { print \$2 }" /proc/$PPID/status'

say "an ordinary user, where /proc has noatime, as in WSL"
mount -o remount,bind,noatime /proc || fail "remount /proc"
job_prints - noatime "$(rights_at /srv)"

say "an ordinary user, with ProtectKernelTunables"
mount --bind -o ro /proc/sys /proc/sys || fail "cover /proc/sys"
node_end 1
start_under setpriv --reuid $job_uid --regid $job_uid --clear-groups
job_fails_with "ProtectKernelTunables=no" covered "$(rights_at /srv)"
grep -q "job-access all" mnt/jobs/covered/error || fail "the second remedy: $(cat mnt/jobs/covered/error)"
ctl set job-access all >/dev/null || fail "set"
job_prints r all "$(rights_at /srv)"
ctl set job-access none >/dev/null && umount /proc/sys || fail "remove the cause"
job_prints - uncovered "$(rights_at /srv)"
unmount "$T/mnt" || fail "unmount"
