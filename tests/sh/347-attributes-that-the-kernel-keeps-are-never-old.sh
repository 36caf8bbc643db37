#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# The kernel of one mount keeps attributes, so that it need not ask raftfs. Another mount changes the files:
# the next look shows that, by path, through a descriptor and from within the directory; and who may no
# longer do something may not.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v getfattr >/dev/null || skip "no getfattr"
[ "$(id -u)" = 0 ] || skip "needs another user"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" -o allow_other || fail "mount b"

keeps() { wait_for 20 is_kept "$@" || fail "the kernel does not keep $*"; }

mkdir a/d a/d/sub && echo 1 >a/d/file && ln a/d/file a/d/link && chmod 777 a/d || fail "preparing"
exec 3<b/d/file 4<b/d 5<b/d/sub
inside() { (cd "$T/b/d" && stat -c "$1" .); }

say "by path"
for mode in 600 644; do
    keeps b/d b/d/file
    chmod $mode a/d/file
    same "$(stat -c %a b/d/file)" $mode "the mode"
done
keeps b/d/file
echo 22 >>a/d/file
same "$(stat -c %s b/d/link)" 5 "the size, by another name"
keeps b/d/file
touch -d @1000 a/d/file
same "$(stat -c %Y b/d/file)" 1000 "the time"

say "through a descriptor"
keeps b/d/file
echo 333 >>a/d/file
same "$(stat -L -c %s /proc/self/fd/3)" 9 "the size"
keeps b/d/file
echo 4444 >>a/d/file
same "$(cat <&3)" "1
22
333
4444" "the text"
keeps b/d/file
rm a/d/link
same "$(stat -L -c %h /proc/self/fd/3)" 1 "the links"

ln b/d/file b/d/other
chmod 640 a/d/file
same "$(stat -L -c %a /proc/self/fd/3)" 640 "the mode after a link was made here"
chmod 644 a/d/file

say "a directory"
keeps b/d b/d/sub
mkdir a/d/new
same "$(stat -L -c %h /proc/self/fd/4) $(inside %h)" "4 4" "the links after mkdir"
keeps b/d/sub
mv a/d/sub a/moved
same "$(stat -L -c '%h %a' /proc/self/fd/5)" "2 755" "an open directory that was moved"
keeps b/moved
rmdir a/moved
same "$(stat -L -c %h /proc/self/fd/5)" 0 "an open directory that was removed"
[ ! -e b/moved ] || fail "a removed directory is still there"

say "rights"
other() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
chmod 755 . && other cat b/d/file >/dev/null || fail "another user cannot read"
keeps b/d b/d/file
chmod 600 a/d/file
! other cat b/d/file 2>/dev/null || fail "it can be read after the right was taken"
chmod 644 a/d/file
keeps b/d b/d/file
chmod 700 a/d
! other cat b/d/file 2>/dev/null || fail "its directory can be searched after the right was taken"

say "this mount's own writes"
keeps b/d/file
printf 55555 >>b/d/file
same "$(stat -c %s b/d/file)" 19 "the size after an append"
chmod 4755 a/d/file
keeps b/d/file
before=$(stat -c %Y b/d/file)
printf x | dd of=b/d/file conv=notrunc status=none
[ "$(stat -c %Y b/d/file)" -ge "$before" ] || fail "the time went back"
truncate -s 3 b/d/file
same "$(stat -c %s b/d/file) $(stat -c %s a/d/file)" "3 3" "the size after it was cut"

say "the mount stands still"
exec 3<&- 4<&- 5<&- # or each program would wait for it when it ends
keeps b/d/file
raftfs=$(server_pid "$T/b") || fail "no raftfs"
kill_at_end "$raftfs" # however this ends, it does not stay stopped
kill -STOP "$raftfs"
chmod 640 a/d/file
stat -c %a b/d/file >seen &
looker=$!
kill -CONT "$raftfs"
wait $looker
same "$(cat seen)" 640 "the mode, of a mount that stood still"

unmount "$T/a" && unmount "$T/b" || fail "unmount"
