#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service mr/task
# Without `network` in job-access, a job has only a loopback of its own. One that tries to leave it is warned.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/confinement.sh"
cluster_start 1
mount_for_jobs

port=$(free_port 1)
perl -MIO::Socket -e 'my @all = (IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ARGV[0]", Listen => 9),
    IO::Socket::UNIX->new(Local => "\0service", Listen => 9)); open F, ">", "listens"; sleep' "$port" &
kill_at_end $!
wait_for 30 test -e listens || fail "no service"
ip address add 192.0.2.1/32 dev lo || fail "an address of the node"
tries() { echo "perl -MIO::Socket -le 'print(($1) ? q(yes) : q(no))'"; }
is_warned() { grep -q "job-access.*network" "mnt/jobs/$1/status"; }

job_prints 127.0.0.1 own 'getent ahostsv4 "$(uname -n)" | sed "s/ .*//; q"'
job_prints yes server "$(tries "(\$s = IO::Socket::INET->new(LocalAddr => q(127.0.0.1:$port), Listen => 1)) &&
    IO::Socket::INET->new(q(127.0.0.1:$port))" | tr -d '\n')"
job_prints no abstract "$(tries 'IO::Socket::UNIX->new(Peer => qq(\0service))')"
for job in own server abstract; do ! is_warned $job || fail "$job is warned"; done

job_prints no loopback "$(tries "IO::Socket::INET->new(q(127.0.0.1:$port))")"
job_prints no address "$(tries "IO::Socket::INET->new(q(192.0.2.1:$port))")"
job_prints yes datagram "$(tries "IO::Socket::INET->new(PeerAddr => q(127.0.0.1:$port), Proto => q(udp))->send(1)")"
for job in loopback address datagram; do is_warned $job || fail "$job is not warned: $(cat mnt/jobs/$job/status)"; done

say "a job's tasks share the namespace, which ends with the job"
mkdir mnt/two && echo 1 >mnt/two/a && echo 2 >mnt/two/b
job_input=/two job_prints 2 shared 'readlink /proc/self/ns/net' "split: file" "reduce: uniq -c | awk '{ print \$1 }'" "reduces: 1"
holds_none() { ! find "/proc/$(node_pid 1)/fd" -lname 'net:*' | grep .; }
wait_for 30 holds_none || fail "the node keeps a network namespace"

say "/etc/hosts may be a link to a place that is not shown"
empty_dirs /srv
mkdir /srv/etc && cp /etc/passwd /etc/group /etc/nsswitch.conf /etc/hosts /srv/etc && mv /srv/etc/hosts /srv &&
    ln -s /srv/hosts /srv/etc && mount --bind /srv/etc /etc || fail "another /etc"
job_prints 127.0.0.1 linked 'getent ahostsv4 "$(uname -n)" | sed "s/ .*//; q"'
umount /etc || fail "unmount /etc"

ctl set job-access network >/dev/null || fail "set"
job_prints yes allowed "$(tries "IO::Socket::INET->new(q(127.0.0.1:$port))")"
! is_warned allowed || fail "a job with the network is warned"
unmount "$T/mnt" || fail "unmount"
