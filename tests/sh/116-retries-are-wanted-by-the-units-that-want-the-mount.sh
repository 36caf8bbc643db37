#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install
# x-systemd.wanted-by and x-systemd.required-by move the retries as systemd's own generator moves the mount.
. "$(dirname "$0")/lib.sh"
of_systemd=/lib/systemd/system-generators/systemd-fstab-generator
[ -x $of_systemd ] || skip "no systemd"
generate() { # OPTIONS
    rm -rf ours theirs && mkdir ours theirs
    printf '/c /kv fuse.raftfs _netdev,nofail,%s 0 0\n' "$1" >fstab
    LIBMOUNT_FSTAB=fstab sh "$top/cluster/install/generator.sh" ours || fail "the generator"
}
links() { find "$1" -type l -name "$2" -printf '%P\n' | sed 's|/[^/]*$||' | sort; }
wanted=x-systemd.wanted-by required=x-systemd.required-by

for options in defaults noauto $wanted=a.service $required=a.service noauto,$wanted=a.service \
    $wanted=a.service,$required=b@1.service,$wanted=c.target "$wanted=a\\x2db.mount" \
    noauto,x-systemd.automount,$wanted=a.service; do
    generate "$options"
    SYSTEMD_FSTAB=$T/fstab SYSTEMD_LOG_TARGET=console $of_systemd "$T/theirs" "$T/theirs" "$T/theirs"
    same "$(links ours raftfs-mount@kv.service)" "$(links theirs kv.mount | sed 's/requires$/wants/')" "$options"
done

say "a value that is no unit's name gets no link"
generate "$wanted=../a.service,$wanted="
same "$(links . 'raftfs-mount@*')" "" "links"
