#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# The second check of a file's owner does not refuse a hidden process, nor an overlayfs that acts for its mounter.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to give capabilities"
for tool in setpriv nsenter; do command -v $tool >/dev/null || skip "no $tool"; done
unshare -U true 2>/dev/null && unshare --pid --fork true 2>/dev/null || skip "no namespaces"
chmod 755 .
cluster_start 1
await_level cluster

say "a hidden user with capabilities"
mkdir mnt && mounts="$mounts $T/mnt"
unshare --pid --fork raftfs -f -o "allow_other,conf=$T/cluster/client.conf" "$T/mnt" 2>hidden.log &
wait_for 60 test -d mnt/.raftfs || fail "mount"
touch mnt/file && chown 5:5 mnt/file || fail "make a file"
setpriv --reuid 7 --regid 7 --clear-groups --inh-caps +fowner,+chown --ambient-caps +fowner,+chown \
    sh -c 'chmod 600 mnt/file && touch -c -d @1 mnt/file && chown 6:6 mnt/file' || fail "it is refused"
same "$(stat -c '%a %Y %u:%g' mnt/file)" "600 1 6:6" "the file"
unmount "$T/mnt" || fail "unmount"

say "a rootless overlayfs copies a file up for a caller without capabilities"
cluster_mount "$T/mnt" -o allow_other || fail "mount"
mkfifo hold
unshare -U cat hold &
container=$!
exec 5>hold
is_nested() { [ "$(readlink /proc/$container/ns/user)" != "$(readlink /proc/$$/ns/user)" ]; }
wait_for 60 is_nested || fail "no namespace"
for map in uid_map gid_map; do echo '0 100000 65536' >/proc/$container/$map || skip "cannot map IDs"; done
mkdir low low/dir union mnt/up mnt/work && echo text >low/dir/file && chmod 666 low/dir/file &&
    chown -R 100005:100005 low/dir && touch -d @1 low/dir/file low/dir && chown 100000:100000 mnt/up mnt/work ||
    fail "make the layers"
nsenter -U -t $container unshare -m sh -c '
    mount -t overlay none -o userxattr,lowerdir=low,upperdir=mnt/up,workdir=mnt/work union || exit 77
    setpriv --bounding-set -all --inh-caps -all sh -c ": >>union/dir/file"'
case $? in
0) ;;
77) skip "the rest: no overlayfs in a user namespace" ;;
*) fail "open the file" ;;
esac
same "$(stat -c '%u %Y' mnt/up/dir mnt/up/dir/file | xargs)" "100005 1 100005 1" "the copies"
exec 5>&-
wait $container
