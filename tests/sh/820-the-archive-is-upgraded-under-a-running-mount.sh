#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/archive
# A mount with an open file survives an upgrade of the archive, a crash before it is restarted, and one after that.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/oldest_system.sh"
boot_oldest_system
unpack_archive first
unpack_archive next
server() { pgrep --ns "$init" --nslist pid -x raftfs-server; }
runs_build() { grep -qs "/lib/raftfs/$(build_of "$1")/" "/proc/$(server)/maps"; }
is_replaced() { now=$(server) && [ "$now" != "$1" ]; }
append() { echo "$1" >&7 && sync /proc/self/fd/7 || fail "write $1"; }
crash() { old=$(server) && kill -KILL "$old" && wait_for 60 is_replaced "$old" || fail "no new serving process"; }

inside 'first/install && raftfsctl init /srv/raftfs --nodes 1' >install.log || fail "install"
# The node runs elsewhere, so that only the mount uses the installed libraries.
inside 'first/sbin/raftfsd -c /srv/raftfs/n1.conf &' >n1.log 2>&1
inside raftfsctl health --wait=60s >health.log || says_well health.log || fail "the cluster is not well"
inside raftfs /srv/raftfs/client.conf /mnt/kv || fail "mount"
exec 7>>"/proc/$init/root/mnt/kv/file"
append before

say "after an upgrade, the mount recovers from a crash with its old libraries"
inside 'next/install && raftfs-install --prune' >>install.log 7>&- || fail "upgrade"
crash
append crashed
runs_build first || fail "it has changed its build"

say "a restart changes to the new build, which recovers too"
inside 'raftfs --restart /mnt/kv && raftfs-install --prune' 7>&- || fail "restart"
append restarted
crash
append crashed-again
runs_build next || fail "it runs the old build"
exec 7>&-
same "$(inside cat /mnt/kv/file | xargs)" "before crashed restarted crashed-again" "the file"

say "removal is refused while it is mounted"
expect_fail inside raftfs-install --remove -- "raftfs still runs"

say "the old build is deleted once nothing uses it"
inside umount /mnt/kv || fail "umount"
is_pruned() { inside raftfs-install --prune && [ "$(ls "$system/usr/local/lib/raftfs")" = "$(build_of next)" ]; }
wait_for 60 is_pruned || fail "the old build is still there"
