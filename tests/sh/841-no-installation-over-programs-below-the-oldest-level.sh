#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/archive cluster/debian cluster/install
# The installer and the package's preinst refuse while a node or mount below the oldest level runs, and only then. These are
# programs of the last release; sh/842 has the earlier ones.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/guarded.sh"
read -r last level <<END
$(tail -n 1 "$top/tests/data/releases")
END
on_machine_with "$last"
install_release "$last"
stop() { kill "$@" && wait "$@" 2>/dev/null || :; }

say "the archive and the check agree on the oldest level, which is that of the last release"
same "$(sed -n 's/^oldest=//p' $new/build-info)" "$level" "oldest= in build-info"
grep -qx "OLDEST_LEVEL=$level OLDEST_VERSION=$(raftfsd --version | cut -d ' ' -f 2)" /run/work/preinst ||
    fail "check-running.sh has another level or version"

say "a node of a cluster that has never had a leader is refused, and nothing changes"
raftfsctl init stuck --nodes 3 --port 7101 >/dev/null || fail "init"
raftfsd --conf=stuck/n1.conf 2>stuck.log &
stuck=$!
wait_for 60 has_level stuck/admin.conf 1 || fail "the node does not answer"
refuses "process $stuck, at level 1: raftfsd --conf=stuck/n1.conf"
before=$(find /usr/local /srv /sbin/ -printf '%p %C@\n')
expect_fail $new/install --replace -- "raftfsctl upgrade finish"
grep -q 'back up with the old raftfsctl' .err && grep -qF 'raftfs-upgrade(7)' .err || fail "the advice: $(cat .err)"
same "$(find /usr/local /srv /sbin/ -printf '%p %C@\n')" "$before" "the files"

say "the preinst does not keep dpkg from undoing an upgrade"
/run/work/preinst abort-upgrade 0.2 || fail "it refuses"

say "that node does not count on another machine, which sees its process like that of a container"
ssh n2 "grep -q raftfsd /proc/$stuck/comm && $new/install --check --replace && /run/work/preinst install" 2>other.log &&
    [ ! -s other.log ] || fail "it counts"

say "without an installed raftfsctl, that of the archive asks"
rm /usr/local/sbin/raftfsctl
expect_fail $new/install --check --replace -- "process $stuck, at level 1"
install_release "$last"
stop $stuck

say "another user's node is asked as that user, and in its own network"
as_ann raftfsctl init /home/ann/stuck --nodes 3 >/dev/null && mv /usr/local/sbin/raftfsctl /usr/local/sbin/real &&
    printf '#!/bin/sh\nid -un >>/home/ann/askers\nexec /usr/local/sbin/real "$@"\n' | install /dev/stdin /usr/local/sbin/raftfsctl ||
    fail "init"
unshare --net sh -c 'ip link set lo up &&
    exec setpriv --reuid ann --regid ann --clear-groups raftfsd -c /home/ann/stuck/n1.conf' 2>ann.log &
wait_for 60 grep -q 'start node=n1' ann.log || fail "the node does not start"
refuses "at level 1: raftfsd -c /home/ann/stuck/n1.conf"
same "$(sort -u /home/ann/askers)" ann "who has asked"
stop $!
install_release "$last"

say "a user's own copy does not count"
as_ann cp /usr/local/sbin/raftfsd /usr/local/sbin/raftfs-task /home/ann || fail "cp"
setpriv --reuid ann --regid ann --clear-groups /home/ann/raftfsd -c /home/ann/stuck/n1.conf 2>copy.log &
wait_for 60 has_level /home/ann/stuck/admin.conf 1 || fail "the node does not answer"
$new/install --check --replace 2>check.log && [ ! -s check.log ] || fail "it counts: $(cat check.log)"
stop $!

say "an earlier program is refused, also when it hangs and its file is gone"
mkdir earlier && cp /usr/local/sbin/raftfs-task earlier && raftfsctl init earlier/cluster --nodes 1 --port 7201 >/dev/null &&
    LC_ALL=C sed "s/\(, feature levels [0-9]*-\)$level)/\1$(printf %0${#level}d $((level - 1))))/" /usr/local/sbin/raftfsd |
    install /dev/stdin earlier/raftfsd || fail "make an earlier program"
earlier/raftfsd -c earlier/cluster/n1.conf 2>earlier.log &
wait_for 60 grep -q 'start node=n1' earlier.log && kill -STOP $! && rm earlier/raftfsd || fail "the node does not start"
refuses "process $!, a version before"
stop -KILL $!

say "another program of that name does not count"
cp /bin/sleep earlier/raftfsd || fail "copy"
earlier/raftfsd infinity &

say "nor do nodes, mounts, guests, backups and private stores of the last release at its level, or of this version"
raftfsctl init cluster --nodes 1 >/dev/null || fail "init"
raftfsd -c cluster/n1.conf 2>n1.log &
node=$!
wait_for 60 has_level cluster/admin.conf "$level" && ctl cert add laptop --subtree / >/dev/null || fail "the cluster"
mounts="$T/by-source $T/by-option $T/guest $T/backup $T/present"
mkdir by-source by-option guest backup present && as_ann mkdir /home/ann/kv &&
    mount -t fuse.raftfs "$T/cluster/client.conf" by-source && raftfs by-option -o ro,conf=cluster/client.conf &&
    raftfs cluster/laptop.conf guest && ctl backup backups >/dev/null && raftfs -o backup=backups backup &&
    as_ann raftfs /home/ann/kv && $new/bin/raftfs -o "data=$T/store" present || fail "mount"
wait_for 60 has_level /home/ann/.local/share/raftfs/admin.conf "$level" || fail "the private store"
accepts

say "mounts that hang do not hold the check up"
pgrep -x raftfs-server >servers && xargs kill -STOP <servers || fail "stop the mounts"
accepts
xargs kill -CONT <servers

say "if the cluster does not answer, they warn of its mounts"
stop $node
accepts "no answer: raftfs-server .*client.conf .*by-source" "no answer: raftfs-server by-option"
$new/install --replace >install.log 2>&1 || fail "install"
