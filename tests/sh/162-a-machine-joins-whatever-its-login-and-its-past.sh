#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# A sudo that wants a password is named, a strict umask locks nobody out, and a mount leaves its revoked key behind.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 2
raftfsctl init /srv/raftfs --ssh --node n1=10.0.0.1:7001 >init.log 2>&1 || fail "init"
ctl() { raftfsctl --timeout 300 "$@" >ctl.log 2>&1 || fail "raftfsctl $*"; }

say "sudo asks for a password"
on 2 'echo "ann ALL=ALL" >>/etc/sudoers && echo "auth required pam_unix.so" >>/etc/pam.d/sudo'
! raftfsctl cert add web1 --ssh=ann@host2 2>add.log || fail "it succeeds"
grep -q '^raftfsctl.*without a password.*raftfsctl bundle' add.log && ! grep install add.log || fail "the advice"

say "the login's umask does not apply to the mount point and its parents"
raftfsctl cert add web1 >add.log && raftfsctl bundle web1 --mount /net/team/kv >bundle &&
    on 2 'umask 077 && raftfsctl join --no-start' <bundle >join.log || fail "join"
same "$(on 2 stat -c %a /net /net/team /net/team/kv | xargs)" "755 755 755" "the modes"

say "a machine whose node was removed gets a new one, and its mounts go on"
ctl node add n2=10.0.0.2:7001 --ssh --learner --mount /mnt/kv
on 2 systemctl start mnt-kv.mount || fail "mount"
on 2 'mkdir /mnt/kv/dir /mnt/bound "/mnt/by hand" && mount --bind /mnt/kv/dir /mnt/bound &&
    raftfs /srv/raftfs/client.conf "/mnt/by hand" && mount /net/team/kv' || fail "mount"
ctl node remove n2
is_refused() { on 2 raftfsctl -c /srv/raftfs/client.conf --timeout 1 put 7:k v 2>&1 | grep revoked; }
wait_for 30 is_refused && on 2 systemctl stop raftfsd@n2 || fail "the key is not revoked"
ctl node add n3=10.0.0.2:7001 --ssh --learner
same "$(sed -n 's/.*restarted the mount \(.*\) with.*/\1/p' ctl.log | sort | paste -sd ,)" "/mnt/by hand,/mnt/kv" "restarted mounts"
on 2 'timeout -s KILL 60 touch /mnt/bound/one "/mnt/by hand/two"' || fail "the mounts do not work"
