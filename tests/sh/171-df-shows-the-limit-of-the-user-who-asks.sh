#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/quota fs/fuse fs/guest
# Under a limit for each user, df shows it to the owner of a directory. Others and root see the whole tree.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v setfattr >/dev/null || skip "no setfattr"
chmod 755 .
cluster_start 1
await_level cluster
ctl cert add guest --subtree / >/dev/null && ctl cert add desk --subtree / --uids 1001-1002 --gids 1001-1002 >/dev/null ||
    fail "add certificates"
cluster_mount "$T/plain" -o allow_other && cluster_mount "$T/logged" -o allow_other,writeback &&
    guest_mount guest -o allow_other && guest_mount desk -o allow_other || fail "mount"
kinds="plain logged guest desk"
if mount_with "$T/mapped" -o "conf=$T/cluster/client.conf,allow_other,idmap" 2>idmap.log; then
    kinds="$kinds mapped"
else
    grep -q 'Linux 6.12' idmap.log || fail "mount: $(cat idmap.log)"
fi
figures() { # UID PATH
    setpriv --reuid "$1" --regid "$1" --clear-groups df -k --output=size,used,avail "$2" | tail -n 1 | xargs
}

mkdir plain/home && setfattr -n raftfs.quota.user-bytes -v 1M plain/home && setfattr -n raftfs.quota.bytes -v 8M plain/home &&
    install -d -o 1001 plain/home/ann || fail "make the homes"
head -c 256K /dev/zero >plain/home/ann/own && chown 1001 plain/home/ann/own && head -c 512K /dev/zero >plain/home/other ||
    fail "write"

for kind in $kinds; do
    say "$kind"
    same "$(figures 1001 "$kind/home/ann")" "1024 256 768" "the owner's figures"
    same "$(figures 1001 "$kind/home")" "8192 768 7424" "the user's figures in another's directory"
    same "$(figures 1002 "$kind/home/ann")" "8192 768 7424" "another user's figures"
    same "$(figures 0 "$kind/home")" "8192 768 7424" "root's figures"
done
