#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/fuse fs/acl
# Without root: mount with fusermount3, private store in $HOME, unmount.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become an ordinary user"
command -v runuser >/dev/null || skip "no runuser"
[ -u "$(command -v fusermount3)" ] || skip "fusermount3 is not set-uid"
mkdir home home/mnt && chown -R nobody home
# Debian's udev rule makes /dev/fuse usable by all; where no udev ran (a container), a device of our own
# in a mount namespace of our own stands in for it.
if ! runuser -u nobody -- test -w /dev/fuse && [ -z "${RAFTFS_OWN_FUSE:-}" ]; then
    mknod -m 666 fuse c 10 229 2>/dev/null && unshare -m true 2>/dev/null || skip "/dev/fuse is root's"
    sh "$top/tests/lib/own_mounts.sh" sh -c "mount --bind '$T/fuse' /dev/fuse &&
        RAFTFS_OWN_FUSE=1 exec sh '$top/tests/sh/$(basename "$0")'"
    exit $?
fi
programs_for_all bin
cp "$bin/cluster/ctl/raftfsctl" bin || fail "copy raftfsctl"
PATH=$T/bin:$PATH
mounts="$mounts $T/home/mnt"
as() { runuser -u nobody -- env HOME="$T/home" XDG_DATA_HOME="$T/home/data" PATH="$PATH" "$@"; }

mount_logs=$T/home/data/raftfs/raftfs.log
as raftfs "$T/home/mnt" || fail "mount as nobody"
as sh -c 'echo mine >"$HOME/mnt/f" && cat "$HOME/mnt/f"' >out || fail "write as nobody"
same "$(cat out)" mine "content"
same "$(as stat -c %U "$T/home/mnt/f")" nobody "owner"
as sh -c 'cd "$HOME/mnt/.snap" && mkdir s && cmp s/f ../f && rmdir s' || fail "a snapshot of the private store"
as sh -ec 'cd && raftfsctl backup newkey - >key && raftfsctl -c data/raftfs/admin.conf backup --key key b' || fail "backup"
as fusermount3 -u "$T/home/mnt" || fail "unmount as nobody"

say "the server of an encrypted backup dumps no core, which gives its files in /proc to root; it restarts all the same"
as raftfs -o "log=$T/home/backup.log,backup=$T/home/b,key=$T/home/key" "$T/home/mnt" || fail "mount the backup"
expect_restart
as raftfs --restart "$T/home/mnt" || fail "restart"
same "$(as cat "$T/home/mnt/f")" mine "the backup's content"
as fusermount3 -u "$T/home/mnt" || fail "unmount the backup"
gone() { ! pgrep -u nobody -f -- "^raftfs.*$T/" >/dev/null; }
wait_for 15 gone || fail "a daemon of nobody is left"
