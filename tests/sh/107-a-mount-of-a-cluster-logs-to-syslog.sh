#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# What a mount of a cluster has to say comes to syslog: why it could not mount, and when and why it lost
# the cluster.
# /dev is our own here, in a mount namespace, with a syslog that writes to a file.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
need_fuse
[ -n "${OWN_MOUNTS:-}" ] || skip "run as root, to mount in a namespace of its own"
perl -MIO::Socket::UNIX -e 1 2>/dev/null || skip "no perl with sockets"
mkdir dev
mount -t tmpfs -o mode=755 dev dev && cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/fuse dev &&
    mount --move dev /dev 2>/dev/null || skip "cannot make a /dev"
perl -MIO::Socket::UNIX -e '$| = 1; $s = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => "/dev/log") or die;
    print "$_\n" while defined $s->recv($_, 8192)' >syslog &
kill_at_end $!
wait_for 10 [ -S /dev/log ] || fail "no syslog"
logged() { grep -q "raftfs\[[0-9]*\]: $1" syslog; }

cluster_start 1
mkdir mnt && mounts="$mounts $T/mnt" mount_logs=$T/syslog
raftfs -o conf="$T/cluster/client.conf" "$T/mnt" || fail "mount"
wait_for 10 logged "mounted at=$T/mnt" || fail "nothing logged: $(cat syslog)"

say "the cluster goes away and comes back, and each is said once, whoever waits"
touch mnt/f
node_kill 1
for i in 1 2 3; do
    cat mnt/f &
    waiting="${waiting:-} $!"
done
wait_for 20 logged "cluster out of reach: operations wait why=.*127.0.0.1" || fail "not said: $(cat syslog)"
node_start 1
wait_for 20 logged "cluster in reach again after_s=" || fail "its return is not said: $(cat syslog)"
# shellcheck disable=SC2086
wait $waiting || fail "an operation that waited"
same "$(grep -c "out of reach" syslog) $(grep -c "in reach again" syslog)" "1 1" "how often it was said"
unmount "$T/mnt" || fail "unmount"
wait_for 10 logged "unmounted" || fail "no word of the end"

say "why there is no mount"
node_kill 1
raftfs -o conf="$T/cluster/client.conf" "$T/mnt" 2>said && fail "mounted without a node"
wait_for 10 logged "not mounted: .*127.0.0.1" || fail "no word of it: $(cat syslog)"
