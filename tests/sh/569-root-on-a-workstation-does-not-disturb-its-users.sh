#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# Root is refused in a user's home. That leaves the user's working directory, open files and mounts there as they are.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v setpriv >/dev/null && command -v python3 >/dev/null || skip "no setpriv or python3"
cluster_start 1
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home && install -d -m 700 -o 4001 -g 4001 kv/home/ann || fail "mount"
mkdir -p kv/home/ann/work/disk && echo text | tee kv/home/ann/notes >kv/home/ann/work/file || fail "fill the home"
ctl cert add desk --subtree /home --uids 4001-4999 >/dev/null && guest_mount desk || fail "mount a workstation"
as_ann() { setpriv --reuid=4001 --regid=4001 --clear-groups "$@"; }

tmpfs="$tmpfs $T/desk/ann/work/disk"
chmod 755 kv/home/ann && mount -t tmpfs disk desk/ann/work/disk && chmod 700 kv/home/ann || fail "mount below the home"
mkfifo gate && exec 4<>gate || fail "mkfifo"
as_ann sh -c 'exec 3<desk/ann/notes && cd desk/ann/work && echo $$ && read -r _ <&4' >pid &
wait_for 20 [ -s pid ] || fail "ann cannot enter her home"
ann=$(cat pid)
kill_at_end "$ann"

for path in notes work work/file; do
    as_ann stat "desk/ann/$path" >/dev/null || fail "ann cannot see $path"
    for command in stat cat df ls "chmod 777"; do
        # shellcheck disable=SC2086
        expect_fail $command "desk/ann/$path" -- "Permission denied" || exit 1
    done
done
chmod 666 kv/home/ann/notes && chmod 777 kv/home || fail "chmod"
expect_fail link desk/ann/notes desk/copy -- "Permission denied" || exit 1
# chgrp(1) would stat it first.
chown 65534 kv/home/ann/notes || fail "chown"
expect_fail python3 -c 'import os; os.chown("desk/ann/notes", -1, 65534)' -- "Permission denied" || exit 1
same "$(readlink "/proc/$ann/cwd" "/proc/$ann/fd/3" | xargs)" "$T/desk/ann/work $T/desk/ann/notes" "ann's paths"
grep -q " $T/desk/ann/work/disk " /proc/self/mounts || fail "the mount below the home is gone"
# Recent kernels keep the name anyway. There only O_PATH shows that the LOOKUP succeeds, and the next request fails.
expect_fail python3 -c 'import os; os.fstat(os.open("desk/ann/work", os.O_PATH))' -- "Permission denied" || exit 1
! grep -q "denied: " "$T/.err" || fail "the LOOKUP has failed"

say "a primary group outside the certificate is logged"
expect_fail setpriv --reuid=4001 --regid=100 --clear-groups touch desk/ann/new -- "Permission denied" || exit 1
grep -q "lacks the primary group.* uid=4001 gid=100" n1.log || fail "the node does not name the group"
echo >&4 && wait $! || fail "ann's shell has failed"
chmod 755 kv/home/ann && umount desk/ann/work/disk || fail "umount"
