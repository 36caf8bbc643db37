#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/acl
# The user who mounted takes snapshots, whoever owns the root directory. A root that /proc hides from raftfs gets what
# the kernel allows it, but changes quotas and snapshots only with -o trust_root.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become an ordinary user"
for tool in setpriv setfacl setfattr; do command -v $tool >/dev/null || skip "no $tool"; done
[ -u "$(command -v fusermount3)" ] || skip "fusermount3 is not set-uid"
if [ -z "${RAFTFS_OWN_FUSE:-}" ]; then
    unshare --mount --pid --fork true 2>/dev/null || skip "no mount or PID namespaces"
    RAFTFS_OWN_FUSE=1 sh "$top/tests/lib/own_mounts.sh" sh "$top/tests/sh/$(basename "$0")"
    exit $?
fi
# As after Debian's udev rule and an administrator's edit, but only in this mount namespace.
echo user_allow_other >fuse.conf
mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse && mount --bind fuse.conf /etc/fuse.conf || skip "no /dev/fuse for users"
cluster_start 1
await_level cluster
cluster_mount "$T/kv" || fail "mount"
as() { uid=$1 && shift && setpriv --reuid "$uid" --regid "$uid" --clear-groups "$@"; }

say "the user who mounted"
ann=$(id -u nobody) # fusermount3 needs a user with a name
programs_for_all bin
mkdir ann ann/mnt && cp cluster/client.* cluster/ca.crt ann && sed -i "s,$T/cluster,$T/ann," ann/client.conf &&
    chown -R "$ann" ann || fail "give ann a certificate"
mounts="$mounts $T/ann/mnt"
install -m 666 /dev/null ann.log
as "$ann" bin/raftfs -o log="$T/ann.log" -o conf="$T/ann/client.conf",allow_other "$T/ann/mnt" || fail "mount as ann"
for setup in 'chmod 755' 'chmod 1777' "setfacl -m u:$ann:x,u:1002:rx"; do
    $setup kv || fail "$setup"
    as "$ann" mkdir ann/mnt/.snap/s || fail "take a snapshot after $setup"
    expect_fail as 1002 ls ann/mnt/.snap -- "Permission denied"
    expect_fail as 1002 rmdir ann/mnt/.snap/s -- "Permission denied"
    as "$ann" rmdir ann/mnt/.snap/s || fail "remove it after $setup"
done
mkdir ann/mnt/.snap/s || fail "root takes a snapshot on ann's mount"
as "$ann" sh -c 'mkdir ann/mnt/jobs/own && setfattr -n raftfs.quota.files -v 9 ann/mnt/jobs/own' || fail "ann sets a quota"

hidden_mount() { # DIR OPTIONS...
    mkdir "$1" && mounts="$mounts $T/$1"
    unshare --pid --fork raftfs -f -o conf="$T/cluster/client.conf${2:+,$2}" "$T/$1" 2>"$1.log" &
    wait_for 20 is_mounted "$T/$1" || fail "mount in a PID namespace"
}
say "a hidden root works with files as ever"
hidden_mount hidden
mkdir -m 1777 hidden/tmp && touch hidden/tmp/gone hidden/tmp/f && chown -R 5:6 hidden/tmp && rm hidden/tmp/gone || fail "rm"
chmod 6755 hidden/tmp/f && setfacl -m u:7:r hidden/tmp/f && echo more >>hidden/tmp/f || fail "change a program"
same "$(stat -c %a hidden/tmp/f)" 6755 "its mode"
setfattr -n trusted.a hidden/tmp/f && getfattr -m - hidden/tmp/f | grep -q trusted.a || fail "trusted.a is not listed"

say "but may be any container's"
expect_fail setfattr -n raftfs.quota.files -v 9 hidden/tmp -- "not permitted"
expect_fail rmdir hidden/.snap/s -- "not permitted"
grep -q trust_root hidden.log || fail "the log does not say what to do"
hidden_mount trusting trust_root
setfattr -n raftfs.quota.files -v 9 trusting/tmp && rmdir trusting/.snap/s || fail "with trust_root"
expect_fail as 5 setfattr -x raftfs.quota.files trusting/tmp -- "not permitted"
