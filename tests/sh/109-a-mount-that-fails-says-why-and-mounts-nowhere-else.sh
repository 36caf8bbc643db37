#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# raftfs mounts where it was told and nowhere else, and a refusal names its cause.
. "$(dirname "$0")/lib.sh"
need_fuse
mkdir mnt broken other
mounts="$T/mnt"

embedded_mount "$T/mnt" || fail "mount"

say "a private store that does not start: what it wrote tells why"
cp -r store/*.conf broken
sed -i "s|$T/store|$T/broken|" broken/*.conf
echo nonsense >>broken/n1.conf
raftfs -o data="$T/broken" "$T/other" 2>broken.err & # takes its time to give up
broken=$!

say "a link to a directory that is mounted on leads to the same mount"
ln -s mnt link
expect_fail raftfs -o data="$T/store2" link -- "mounted there already"
if [ "$(id -u)" = 0 ]; then
    raftfs -o remount,ro link || fail "remount by the link's name"
    touch mnt/x 2>/dev/null && fail "a write after ro"
fi
unmount "$T/mnt" || fail "unmount"

say "an empty name, as of a variable that is not set, is not this directory"
mkdir here
mounts="$T/mnt $T/here"
cd here || exit 1
expect_fail raftfs -o data="$T/store2" "" -- "no mount point given"
cd .. || exit 1

if [ "$(id -u)" = 0 ]; then
    say "without a HOME the store is not where one happens to be"
    mkdir free && chmod 777 free
    (cd free && HOME='' XDG_DATA_HOME='' setpriv --reuid 65534 --clear-groups raftfs "$T/free") 2>home.err &&
        fail "mounted without a HOME"
    [ -z "$(ls -A free)" ] || fail "a store in the current directory: $(ls -A free)"

    say "what the kernel refuses"
    expect_fail raftfs -o data="$T/store,context=nonsense" "$T/mnt" -- "Invalid argument"
fi

wait $broken && fail "a store with a broken configuration was mounted"
grep -q "$T/broken/n1.log" broken.err || fail "the log is not named: $(cat broken.err)"
grep -q nonsense broken/n1.log || fail "the log does not tell why: $(cat broken/n1.log)"
