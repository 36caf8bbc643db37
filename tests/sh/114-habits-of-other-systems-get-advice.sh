#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# What users of NFS, SMB and other FUSE filesystems type first gets one line that says what to do.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
need_fuse
export XDG_DATA_HOME="$T/default"
mkdir mnt && : >client.conf
mounts="$T/mnt $T/status"
advises() { # ARGUMENT... -- TEXT
    expect_fail raftfs "$@"
    same "$(wc -l <.err)" 1 "lines on stderr of: $*"
}

say "an address is no source"
advice="by its address; give the cluster's client.conf"
[ -z "${OWN_MOUNTS:-}" ] || mount --bind "$bin/fs/fuse" /usr/local/bin || fail "bind mount" # mount(8) drops PATH
for address in 127.0.0.1:7001 127.0.0.1 '[::1]:7001' localhost:/ localhost:/vol //localhost/share raftfs://localhost/vol; do
    advises "$address" mnt -- "$advice"
    advises -o "conf=$address" mnt -- "$advice"
    advises "$address" -- "$advice"
    [ -n "${OWN_MOUNTS:-}" ] || continue
    expect_fail mount -t fuse.raftfs "$address" mnt -- "$advice"
    echo "$address $T/mnt fuse.raftfs _netdev 0 0" >fstab
    expect_fail mount -T fstab "$T/mnt" -- "$advice"
done

say "raftfs has no commands"
advises mount mnt -- "raftfs CLIENT.CONF DIR"
advises mount client.conf mnt -- "raftfs CLIENT.CONF DIR"
advises umount mnt -- "fusermount3 -u DIR"
advises status -- "raftfsctl status"
advises init --nodes 3 -- "raftfsctl init"
advises help -- "raftfs --help"

say "operands that are swapped, missing or mistyped"
advises mnt client.conf -- "raftfs client.conf mnt"
advises client.conf -- "raftfs client.conf /mnt/kv"
advises clint.conf mnt -- "clint.conf: No such file or directory; give"
advises conf=client.conf mnt -- "put -o before"
advises -o 'conf=~/client.conf' mnt -- "full path"

say "the file of a revoked certificate is not replaced by one with more rights"
: >guest.conf.revoked
advises guest.conf mnt -- "its certificate was revoked"
! grep client.conf .err || fail "it advises client.conf"

say "options of other programs"
advises -u mnt -- "fusermount3 -u DIR"
advises -c client.conf mnt -- "raftfs CLIENT.CONF DIR"
advises -o uid=1000 mnt -- chown
advises -o nfsvers=4 mnt -- "NFS: leave it out"
advises -o backup-volfile-servers=a mnt -- "client.conf names the addresses"
advises -o replica=3 mnt -- "replicas=N"
[ ! -e default ] || fail "a mistake has created a private store"

say "a file may have any of these names"
cp client.conf localhost:1
advises localhost:1 mnt -- 'needs `cluster`'
mkdir status
raftfs status && unmount "$T/status" || fail "a mount point named status"

say "an address as the label of a private store gets a warning"
raftfs localhost:/vol "$T/mnt" -o "data=$T/store" 2>said && unmount "$T/mnt" || fail "mount: $(cat said)"
grep -q "this mounts a private store" said || fail "no warning"
