#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/raftfsd
# As systemd would see it: ready once the node serves, and that it stops; lines reach the journal with
# their levels. /dev is our own here, in a mount namespace, with a syslog that writes to a file.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
[ -n "${OWN_MOUNTS:-}" ] || skip "run as root, to mount in a namespace of its own"
perl -MIO::Socket::UNIX -e 1 2>/dev/null || skip "no perl with sockets"
listen() { # SOCKET FILE: appends each message with its length of line
    perl -MIO::Socket::UNIX -e '$| = 1; $s = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => $ARGV[0]) or die;
        print "$_\n" while defined $s->recv($_, 8192)' "$1" >"$2" &
    kill_at_end $!
    wait_for 10 [ -S "$1" ] || fail "no socket $1"
}
mkdir dev
mount -t tmpfs -o mode=755 dev dev && cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom dev &&
    mount --move dev /dev 2>/dev/null || skip "cannot make a /dev"
listen /dev/log syslog
listen "$T/notify" told
export NOTIFY_SOCKET="$T/notify"

say "ready, and what it leads"
cluster_start 1
wait_for 10 grep -qx 'READY=1' told || fail "not told that it is ready: $(cat told)"
wait_for 10 grep -qx 'STATUS=n1 serves, and leads 1 group' told || fail "not told what it leads: $(cat told)"
grep -q STOPPING told && fail "stops already"
node_end 1
wait_for 10 grep -qx 'STOPPING=1' told || fail "not told that it stops: $(cat told)"

say "stderr is the journal"
: >n1.log
[ -s syslog ] && fail "syslog was used though stderr is a file"
JOURNAL_STREAM=$(stat -c %d:%i n1.log)
export JOURNAL_STREAM
node_start 1
wait_for 10 grep -q '^<30>.*raftfsd\[[0-9]*\]: start node=n1' syslog || fail "no line of level info: $(cat syslog)"
node_end 1

say "why it does not start"
rm cluster/n1/identity
node_start 1
wait "$(node_pid 1)" && fail "it started without an identity"
grep -q '^<3>raftfsd: .*identity' n1.log || fail "no error for the journal: $(cat n1.log)"
wait_for 10 grep -q '^STATUS=.*identity' told || fail "not told why: $(cat told)"
