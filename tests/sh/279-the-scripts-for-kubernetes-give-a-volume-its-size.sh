#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install fs/quota man
# The scripts in the manifest of the provisioner for Kubernetes, with a container's capabilities: a volume gets the size
# of its claim, is closed to the host's users, and goes with its files. Without a working mount they fail. Neither
# Kubernetes nor a pod runs.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
[ "$(id -u)" = 0 ] || skip "run as root, as the helper pod does"
for tool in setpriv setfattr; do command -v $tool >/dev/null || skip "no $tool"; done
need_fuse

manifest provisioner >manifest
for name in setup teardown; do sed -n "/^    $name: |/,/^    [^ ]/s/^      //p" manifest >$name; done
volume=$(sed -n 's/.*"sharedFileSystemPath": "\(.*\)".*/\1/p' manifest)/pvc-1_default_data
added=$(sed -n 's/.*capabilities: {add: \[\(.*\)\]}.*/+\L\1/p' manifest)
# Like the pod, it has the directory above the volume as a bind mount.
helper() { # SCRIPT CAPABILITY: beyond those of any container that matter here
    # shellcheck disable=SC2016 # the inner shell expands them
    VOL_DIR=$volume VOL_SIZE_BYTES=10485760 unshare --mount sh -c 'mount -n --bind "$0" "$0"; exec "$@"' "${volume%/*}" \
        setpriv --bounding-set "-all,+dac_override,+fowner${2:+,$2}" sh "$1"
}
as_user() { setpriv --reuid 1000 --regid 1000 --clear-groups "$@"; }
in_pod() { (cd "$volume" && as_user "$@"); } # like a bind mount, this skips the directories above

cluster_start 1
await_level cluster
cluster_mount "$T/mnt" || fail "mount"
recipe raftfs-tasks.7 kubernetes-directory | cut -c 3- | sh -e || fail "the directory of the volumes"

say "setup needs the capability that the manifest adds, and can be repeated"
expect_fail helper setup -- "not permitted"
helper setup "$added" && helper setup "$added" || fail "setup"

say "a pod's user can fill the volume up to its size"
same "$(in_pod df --output=size -h . | tail -n 1 | tr -d ' ')" 10M "the size"
in_pod sh -c 'mkdir -m 700 own && echo kept >own/file' || fail "write"
expect_fail in_pod dd if=/dev/zero of=own/large bs=1M count=11 -- "quota exceeded"

say "the same user on the host cannot reach it"
as_user ls mnt/volumes >/dev/null || fail "list the directory above"
expect_fail as_user cat "$volume/own/file" -- "Permission denied"

say "both scripts fail on a dead mount"
is_dead() { ! stat -f mnt; }
kill -KILL "$(mount_pid "$T/mnt")" && wait_for 30 is_dead || fail "kill the mount"
expect_fail helper teardown "$added" -- "not connected"
expect_fail helper setup "$added" -- "not connected"

say "both fail on the local disk, even if raftfs is mounted elsewhere"
fusermount3 -uz mnt && cluster_mount "$T/elsewhere" || fail "move the mount"
mkdir -p "${volume%/*}" || fail "make the directory, as the kubelet does"
expect_fail helper teardown "$added" -- "no working raftfs on this node"
expect_fail helper setup "$added" -- "not supported"

say "teardown leaves what a pod has written to the local disk"
mkdir -p "$volume" && echo stray >"$volume/file" || fail "write"
expect_fail helper teardown "$added" -- "no working raftfs on this node"
same "$(cat "$volume/file")" stray "the local file"

say "with the mount back, teardown removes the volume, and can be repeated"
rm -r mnt/volumes && cluster_mount "$T/mnt" || fail "mount again"
same "$(cat "$volume/own/file")" kept "the file in the volume"
helper teardown "$added" && helper teardown "$added" || fail "teardown"
same "$(ls -A "${volume%/*}")" "" "what is left"
