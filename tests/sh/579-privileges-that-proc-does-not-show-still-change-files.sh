#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/guest
# The second check of a file's owner does not refuse a hidden process, nor an overlayfs that acts for its mounter.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to give capabilities"
for tool in setpriv nsenter; do command -v $tool >/dev/null || skip "no $tool"; done
unshare -U true 2>/dev/null && unshare --pid --fork true 2>/dev/null || skip "no namespaces"
chmod 755 .
cluster_start 1
await_level cluster

ctl cert add guest --subtree / >/dev/null || fail "add a certificate"
mkdir mnt union && mounts="$mounts $T/mnt"

mkfifo hold
unshare -U cat hold &
container=$!
exec 5>hold
is_nested() { [ "$(readlink /proc/$container/ns/user)" != "$(readlink /proc/$$/ns/user)" ]; }
wait_for 60 is_nested || fail "no namespace"
for map in uid_map gid_map; do echo '0 100000 65536' >/proc/$container/$map || skip "cannot map IDs"; done
mkdir low low/dir && echo text >low/dir/file && chmod 666 low/dir/file && chown -R 100005:100005 low/dir &&
    touch -d @1 low/dir/file low/dir || fail "make the lower layer"

for kind in client guest; do
    say "$kind: a hidden user with capabilities"
    unshare --pid --fork raftfs -f -o "allow_other,conf=$T/cluster/$kind.conf" "$T/mnt" 2>hidden.log 5>&- &
    wait_for 60 mountpoint -q mnt || fail "mount"
    touch mnt/$kind && chown 5:5 mnt/$kind || fail "make a file"
    setpriv --reuid 7 --regid 7 --clear-groups --inh-caps +fowner,+chown --ambient-caps +fowner,+chown \
        sh -c 'chmod 600 "$0" && touch -c -d @1 "$0" && chown 6:6 "$0"' mnt/$kind || fail "it is refused"
    same "$(stat -c '%a %Y %u:%g' mnt/$kind)" "600 1 6:6" "the file"
    unmount "$T/mnt" || fail "unmount"
done

cluster_mount "$T/client" -o allow_other 5>&- && guest_mount guest -o allow_other 5>&- || fail "mount"

say "a capability that replaces ownership gives no group"
mkdir client/shared && chown 5:65534 client/shared && chmod 2775 client/shared || fail "make a directory"
setpriv --reuid 7 --regid 7 --clear-groups --inh-caps +fowner --ambient-caps +fowner python3 -c '
import os, struct
acl = struct.pack("<I" + "HHi" * 4, 2, 1, 7, -1, 4, 7, -1, 16, 5, -1, 32, 5, -1)
os.setxattr("guest/shared", "system.posix_acl_access", acl)' || fail "set an ACL"
same "$(stat -c %a client/shared)" 755 "the mode after an ACL from outside the group"

for kind in client guest; do
    say "$kind: a rootless overlayfs copies a file up for a caller without capabilities"
    top=$kind/for-$kind
    mkdir $top $top/up $top/work && chown 100000:100000 $top/up $top/work || fail "make the upper layer"
    nsenter -U -t $container unshare -m sh -c '
        mount -t overlay none -o "userxattr,lowerdir=low,upperdir=$0/up,workdir=$0/work" union || exit 77
        setpriv --bounding-set -all --inh-caps -all sh -c ": >>union/dir/file"' $top
    case $? in
    0) ;;
    77) skip "the rest: no overlayfs in a user namespace" ;;
    *) fail "open the file" ;;
    esac
    same "$(stat -c '%u %Y' $top/up/dir $top/up/dir/file | xargs)" "100005 1 100005 1" "the copies"
done
exec 5>&-
wait $container
