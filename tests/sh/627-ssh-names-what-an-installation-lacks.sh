#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# A wrong archive or an unfit machine is refused with the reason, and the machine stays as it was.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/bare_machines.sh"
bare_machines 2
one_node
refused() { # REASON [OPTION...]
    reason=$1 && shift
    expect_fail on 1 raftfsctl cert add web1 --ssh=host2 "$@" -- "$reason"
    is_bare 2
    on 1 test ! -e /srv/raftfs/web1.key || fail "a key was made"
}

say "wrong options"
expect_fail on 1 raftfsctl cert add web1 --install -- "--install needs --ssh"
refused "/absent: No such file" --install=/absent
refused "give only one" --install --install=/run/work/raftfs.tar.gz

say "a download that was cut short"
head -c -100 "$shared/raftfs.tar.gz" >"$shared/short.tar.gz"
refused "short.tar.gz is damaged" --install=/run/work/short.tar.gz

say "another architecture"
mkdir foreign && on 1 sed s/^arch=.*/arch=riscv64/ new/build-info >foreign/build-info &&
    tar czf "$shared/foreign.tar.gz" foreign || fail "make an archive"
refused "needs an archive for $(uname -m), not riscv64" --install=/run/work/foreign.tar.gz

say "a raftfsctl that has no archive"
expect_fail on 1 new/sbin/raftfsctl cert add web1 --ssh=ann@host2 -- "install raftfs there, or add --install="

say "missing programs"
for need in gzip:gzip fusermount3:fuse3; do
    on 2 mv "/usr/bin/${need%:*}" /usr/bin/hidden
    refused "first: ${need#*:}"
    on 2 mv /usr/bin/hidden "/usr/bin/${need%:*}"
done

say "a full disk"
on 2 mount -t tmpfs small /usr/local || fail "mount a small disk"
# shellcheck disable=SC2034 # for is_bare
bare_files=$(files_on 2)
for size in 1m $(($(stat -c %s "$shared/raftfs.tar.gz") + 1000000)); do
    on 2 mount -o "remount,size=$size" /usr/local
    refused "No space left on device; free 150 MB"
done

say "that much is enough, and of several archives the right one is sent"
on 2 mount -o remount,size=150000000 /usr/local
ctl cert add web1 --ssh=host2 --install=/run/work/foreign.tar.gz --install
is_installed 2
