#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# /proc is mounted with hidepid=2 and raftfs may not look at others' processes: a slow close is no
# reason to tell them EINTR.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become an ordinary user"
if [ -z "${RAFTFS_OWN_PROC:-}" ]; then
    unshare -m true 2>/dev/null || skip "no mount namespaces"
    RAFTFS_OWN_PROC=1 sh "$top/tests/lib/own_mounts.sh" sh "$top/tests/sh/$(basename "$0")"
    exit $?
fi
cluster_start 1
mkdir mnt
mounts="$mounts $T/mnt"
mount -t proc -o hidepid=2,gid=65533 proc /proc || skip "no hidepid"
setpriv --bounding-set -sys_ptrace raftfs -o log="$T/mounts.log" -o conf="$T/cluster/client.conf" "$T/mnt" || fail "mount"
mkdir -m 777 mnt/open
cat >close.pl <<'PL'
$| = 1;
open(my $f, ">", "mnt/open/f") or die "open: $!";
syswrite($f, "te");
print "open\n";
<STDIN>;
print "closes\n";
syswrite($f, "xt") or print "$!\n"; # the first write may have been flushed before the node stopped
print close($f) ? "closed\n" : "$!\n";
PL
mkfifo go
setpriv --reuid 65534 --regid 65534 --clear-groups perl close.pl <go >close.out &
exec 5>go
says() { grep -q "$1" close.out; }
wait_for 10 says open || fail "it does not open"
node_kill 1 STOP
exec 5>&-
wait_for 10 says closes || fail "it does not close"
other() { grep -qv '^open$\|^closes$' close.out; }
wait_for 4 other 2>/dev/null && { cat close.out; fail "the close does not wait"; }
node_kill 1 CONT
wait_for 20 says closed || { cat close.out; fail "close"; }
same "$(cat mnt/open/f)" text "what was written"
unmount "$T/mnt" || fail "unmount"
