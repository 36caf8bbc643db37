#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node fs/fuse
# A copy of a mounted store has each replica as of another time. Here two of three are old, and the newest wins.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/images.sh"
need_fuse

write() { echo "$1" >"mnt/$1" && sync "mnt/$1" || fail "write $1"; }
all_have_lives() { [ -e store/n1/lives ] && [ -e store/n2/lives ] && [ -e store/n3/lives ]; }

embedded_mount mnt -o replicas=3 || fail "mount"
wait_for 30 all_have_lives || fail "the replicas store no lives"
for i in 1 2; do
    write "before-$i"
    embedded_unmount mnt || fail "unmount"
    take_image "store/n$i" "image$i"
    embedded_mount mnt || fail "mount"
    wait_for 30 knows_more_than store/n3 "store/n$i" "image$i" || fail "n3 has not heard of n$i"
done
write last
has_last() { raftfsctl -c store/client.conf health | says_well /dev/stdin; }
wait_for 30 has_last || fail "the replicas do not catch up"
embedded_unmount mnt || fail "unmount"
for i in 1 2; do put_back "image$i" "store/n$i"; done

embedded_mount mnt || fail "mount"
same "$(cat mnt/before-1 mnt/before-2 mnt/last | xargs)" "before-1 before-2 last" "the files"
wait_for 30 grep -q went-back: store/n1.log || fail "n1 has not noticed"
write more
