#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse cluster/kv
# The directories that were above DIR count for DIR/.snap/NAME, whatever the kernel has cached for other users.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become other users"
for tool in setpriv unshare; do command -v $tool >/dev/null || skip "no $tool"; done
export LC_ALL=C
cluster_start 1
await_level cluster
ctl cert add guest --subtree / >/dev/null || fail "cert add"
cluster_mount "$T/mnt" && guest_mount guest || fail "mount"
ann() { setpriv --reuid 1001 --regid 1001 --groups 2000 "$@"; }
bob() { setpriv --reuid 1002 --regid 1002 --groups 2000 "$@"; }
cid() { setpriv --reuid 1003 --regid 1003 --groups 2000,3000 "$@"; }
is_closed() { # DIR
    same "$(ann cat "$1/.snap/old/sub/token") $(ann ls "$1/.snap/old")" "token sub" "what ann reads in $1"
    expect_fail bob cat "$1/.snap/old/sub/token" -- "Permission denied"
    expect_fail bob stat "$1/.snap/old/sub/token" -- "Permission denied"
    expect_fail bob ls "$1/.snap/old" -- "Permission denied"
    for pair in old..new new..old; do expect_fail bob cat "$1/.snap/$pair" -- "Permission denied"; done
    same "$(bob ls "$1/.snap") $(bob ls "$1/.snap/new")" "new sub" "what bob finds in $1"
    same "$(ann cat "$1/.snap/old..new")" "- sub/token" "ann's list of changes in $1"
}

for dir in home/moved opened/stayed volumes/one; do
    mkdir -p mnt/$dir/sub && echo token >mnt/$dir/sub/token && chown -R 1001:2000 mnt/$dir && chmod 775 mnt/$dir || fail "mkdir"
done
chown 1001:3000 mnt/home mnt/opened && chmod 750 mnt/home && chmod 700 mnt/opened mnt/volumes || fail "close"
mkdir mnt/.snap/old && rm mnt/*/*/sub/token && mv mnt/home/moved mnt/ && chgrp 2000 mnt/opened && chmod 750 mnt/opened &&
    mkdir mnt/.snap/new || fail "change"

say "a directory that has left a closed home, and one whose home was opened"
is_closed mnt/moved
is_closed mnt/opened/stayed
same "$(cid cat mnt/moved/.snap/old/sub/token)" token "what a member of the home's group reads"

say "a directory that another user has entered leads no further, and stays usable"
(
    cd mnt/moved/.snap/old/sub || fail "cd"
    expect_fail bob cat token -- "Permission denied"
    expect_fail bob ls -- "Permission denied"
    expect_fail bob ls "$T/mnt/moved/.snap/old" -- "Permission denied"
    same "$(readlink /proc/self/cwd)" "$(realpath "$T")/mnt/moved/.snap/old/sub" "the working directory"
)

say "root of a user namespace gets no more, and neither does a guest"
! bob unshare -Ur true 2>/dev/null || expect_fail bob unshare -Ur cat mnt/moved/.snap/old/sub/token -- "Permission denied"
expect_fail ls guest/moved/.snap -- "No such file"

say "a container gets its files back, below a directory that is closed to it"
mkdir volume && mount --bind mnt/volumes/one volume || fail "bind"
mounts="$T/volume $mounts"
for mode in 700 710; do
    chmod $mode mnt/volumes || fail "chmod"
    same "$(bob cat volume/.snap/old/sub/token volume/.snap/old..new | xargs)" "token - sub/token" "below mode $mode"
    same "$(bob ls volume/.snap | xargs)" "new old" "the snapshots below mode $mode"
done
