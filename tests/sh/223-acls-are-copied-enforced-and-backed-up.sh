#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/acl
# ACLs with everyday tools, on two mounts, for a guest that is one user, in an outage, and through a backup.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become an ordinary user"
command -v setfacl >/dev/null || skip "no setfacl"
nobody() { setpriv --reuid nobody --regid nogroup --clear-groups "$@"; }
if ! nobody test -w /dev/fuse && [ -z "${RAFTFS_OWN_FUSE:-}" ]; then # as in sh/207
    mknod -m 666 fuse c 10 229 2>/dev/null && unshare -m true 2>/dev/null || skip "/dev/fuse is root's"
    sh "$top/tests/lib/own_mounts.sh" sh -c "mount --bind '$T/fuse' /dev/fuse &&
        RAFTFS_OWN_FUSE=1 exec sh '$top/tests/sh/$(basename "$0")'"
    exit $?
fi
mkdir -p tree/sub && echo secret >tree/sub/f && chmod 600 tree/sub/f
setfacl -m u:4001:rw tree/sub/f 2>/dev/null || skip "no ACLs in TMPDIR"
setfacl -m g:4002:rx,d:g:4002:rwx tree/sub
acls() { (cd "$1" && getfacl -n . sub sub/f); }
as() { setpriv --reuid 4001 --regid 4001 --clear-groups "$@"; }
cluster_start 1
cluster_mount "$T/a" && cluster_mount "$T/b" || fail "mount"

say "cp -a and tar --acls keep them"
wait_for 20 setfacl -m u:4003:r a && cp -a tree a/cp || fail "cp"
mkdir a/tar && tar --acls -C tree -c . | tar --acls -C a/tar -x || fail "tar"
same "$(acls b/cp)" "$(acls tree)" "after cp"
same "$(acls b/tar)" "$(acls tree)" "after tar"

say "too many entries are refused, and change nothing"
expect_fail setfacl -m "$(seq -s , -f u:%g:r 5000 5124)" a/cp/sub/f -- "Argument list too long"
same "$(acls b/cp)" "$(acls tree)" "after the error"

say "a right that is removed is gone at once, though the mode stays and the kernel has cached the ACL"
is_cached() { as cat b/cp/sub/f && is_kept "$1"; }
for mount in a b; do
    for path in cp/sub/f cp/sub; do
        wait_for 20 is_cached "b/$path" || fail "b/$path is never cached"
        setfacl -n -m u:4001:- "$mount/$path" || fail "setfacl"
        expect_fail as cat b/cp/sub/f -- "Permission denied"
        setfacl -n -m u:4001:rwx "$mount/$path" && as cat b/cp/sub/f >/dev/null || fail "it does not come back"
    done
done

say "a node checks them for a guest that is one user, whatever its number on the guest's machine"
ctl cert add ann --subtree /tar --uid 4001 >/dev/null && programs_for_all programs || fail "cert add"
mkdir ann && chown nobody ann cluster cluster/ann.* cluster/ca.crt && mounts="$mounts $T/ann"
install -m 666 /dev/null ann.log
nobody programs/raftfs -o log="$T/ann.log" -o conf="$T/cluster/ann.conf" ann || fail "mount the guest"
same "$(nobody cat ann/sub/f)" secret "the file"
setfacl -x u:4001 a/tar/sub/f
expect_fail nobody cat ann/sub/f -- "Permission denied"
expect_fail nobody setfacl -m u:4001:r ann/sub/f -- "Operation not permitted"
nobody fusermount3 -u ann || fail "unmount the guest"

say "a backup has them"
acls a/cp >expected && sync a && ctl backup "$T/backup" >/dev/null || fail "backup"

say "without a cluster, the ACL of the root still decides who reaches .raftfs"
setfacl -m u:4001:rx,o::- a && stat a >/dev/null || fail "setfacl"
node_kill 1
as cat a/.raftfs/version >/dev/null || fail "the user cannot read .raftfs"

say "the restore"
rm -r cluster && cluster_start 1
ctl restore "$T/backup" >/dev/null && cluster_mount "$T/restored" || fail "restore"
same "$(acls restored/cp)" "$(cat expected)" "after the restore"
