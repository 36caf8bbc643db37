#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task
# A command sees the system, its own directories, and what job-access lists. Its user cannot widen that list.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/confinement.sh"
empty_dirs /home /opt /srv
{ cat /etc/passwd; echo "account:x:$job_uid:$job_uid::/home/account:/bin/sh"; } >passwd
mount --bind passwd /etc/passwd || fail "an account"
mkdir -p /home/account/tools /opt/app /srv/v2 /srv/scratch /srv/closed/inner /opt/raftfs shared
echo secret >/home/account/private
ln -s /home/account /home/account/link
ln -s v2 /srv/current
ln -s /srv/current /opt/app/current
mknod -m 666 /srv/zero c 1 5
chmod 700 /srv/closed
chown -hR $job_uid /home/account /opt/app/. /srv/scratch shared
chown -h 0 /opt/app/current

# The node's files lie below a path that is shown, and are open to all.
raftfsctl init /opt/raftfs/cluster --nodes 1 --port "$(free_port 1)" >init.log || fail "init"
ln -s /opt/raftfs/cluster cluster
nodes_start 1
mount_for_jobs
chmod 755 cluster/ cluster/n1

say "by default"
job_prints "r r r r" system "$(rights_at /usr/bin /etc/passwd /sys/kernel /opt/app)"
job_prints "- - - - -" node "$(rights_at /home/account /srv/v2 /opt/app/current "$T/shared" /dev/fuse)"
job_prints "w w w w w w r" own "$(rights_at '"$PWD"' /tmp /var/tmp /dev/shm /dev/null /dev/ptmx /)"
job_prints "n1 mr tmp 1" data "cd /opt/raftfs/cluster && ls . && ls n1 && ls n1/mr && ls n1/mr/tmp | wc -l"
job_prints "text account localhost" names "cat $T/mnt/in; id -un; getent hosts 127.0.0.1 | awk '{ print \$2; exit }'"
job_prints "0 1 2 3" descriptors 'ls /proc/self/fd'
job_prints "" processes 'grep -lx raftfsd /proc/[0-9]*/comm; true'
[ "$(uname -m)" = x86_64 ] && keyctl=250 || keyctl=219
job_prints "Function not implemented" keyrings "perl -le 'syscall($keyctl, 0, -4, 0) < 0 and print \$!'"
job_prints "" leaves "touch /tmp/${T##*/}.left /dev/shm/${T##*/}.left; ipcmk -Q >/dev/null"
[ ! -e "$T.left" ] && [ ! -e "/dev/shm/${T##*/}.left" ] || fail "a file is left on the node"
ipcs -q | grep -w account && fail "a message queue is left on the node"

say "with job-access"
ctl set job-access "/opt/app/current ~/tools ~/link /srv/scratch:rw /srv/zero /srv/closed/inner /srv/missing $T/shared:rw" >/dev/null || fail "set"
job_prints "r r w w" listed "$(rights_at /home/account/tools /opt/app/current /srv/scratch "$T/shared")"
job_prints "- - -" unlisted "$(rights_at /home/account/private /home/account/link/private /srv/closed/inner)"
job_prints 3 device 'head -c 3 /srv/zero | wc -c'

say "a FUSE mount that admits only the job's user"
mkdir /srv/own own-store && chown $job_uid /srv/own own-store && programs_for_all programs || fail "a mount point"
mknod -m 666 /srv/fuse c 10 229 && mount --bind /srv/fuse /dev/fuse || fail "a /dev/fuse for all"
mounts="$mounts /srv/own"
as_job_user programs/raftfs -o data="$T/own-store" /srv/own && as_job_user touch /srv/own/file || fail "mount"
ctl set job-access /srv/own >/dev/null || fail "set"
job_prints r private "$(rights_at /srv/own/file)"
umount /srv/own && umount -l /dev/fuse || fail "unmount"

chmod 644 cluster/ca.key cluster/client.conf
ctl set job-access "/opt/raftfs/cluster $T/shared:rw" >/dev/null || fail "set"
job_prints r keys "cd /opt/raftfs/cluster; $(rights_at client.conf); cat *.key n1/identity; true"
chmod 600 cluster/ca.key

say "each item begins with an empty /tmp, and mounts in it keep their files"
items=$(seq 100 199 | tee mnt/lines | xargs) # more than there are tasks
job_input=/lines job_prints "$items" items "ls /tmp/f /dev/shm/f 2>&-; touch /tmp/f /dev/shm/f $T/shared/\$1; echo \$1" "each: line"
same "$(cd shared && echo *) $(cat mnt/in)" "$items text" "the files in mounts below /tmp"

say "all"
ctl set job-access all >/dev/null || fail "set"
job_prints "secret w" all "cat /home/account/private; $(rights_at '"$PWD"')"
unmount "$T/mnt" || fail "unmount"
