#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/archive
# On a system with glibc 2.34 and none of the bundled libraries, the archive mounts and runs jobs.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/oldest_system.sh"
boot_oldest_system
unpack_archive first
result_of() { # NAME SPEC
    printf %b "$2" | inside "cat >/mnt/kv/jobs/$1.job" && inside "cat /mnt/kv/jobs/$1/wait" | grep -q ^done ||
        fail "$1: $(inside "cat /mnt/kv/jobs/$1/error")" >&2
    inside "cat /mnt/kv/jobs/$1/out/part-*" | LC_ALL=C sort
}

say "the system has glibc 2.34, and cannot run the programs of an ordinary build"
same "$(inside getconf GNU_LIBC_VERSION)" "glibc 2.34" "its C library"
cp "$bin/fs/fuse/raftfs" "$system/root/ordinary"
expect_fail inside ./ordinary --version -- "cannot open shared object"

say "every symbol of every program resolves, wherever the archive is unpacked"
for program in bin/raftfs bin/raftfs-run sbin/raftfsd sbin/raftfsctl libexec/raftfs/raftfs-task; do
    same "$(inside "LD_BIND_NOW=1 first/$program --version" 2>&1 | cut -d ' ' -f 1)" "${program##*/}" "all that it prints"
done

say "every bundled library has its license and names its source, and only libstdc++ differs from Debian's"
licenses=$system/root/first/share/doc/raftfs/bundled
for library in "$system"/root/first/lib/raftfs/*/lib*; do
    name=${library##*/}
    [ -s "$licenses/$name.copyright" ] && grep -q "^$name [^ ]* [0-9]" "$licenses/SOURCES" || fail "the license of $name"
    [ -z "${RAFTFS_ARCHIVE:-}" ] || continue # its Debian may have had later updates
    [ "$name" = libstdc++.so.6 ] || cmp "$library" "$(cc -print-file-name="$name")" || fail "$name was changed"
done

say "once installed, it mounts a cluster from fstab"
inside 'first/install && rm -r first && raftfsctl init /srv/raftfs --nodes 1' >install.log || fail "install"
inside 'raftfsd -c /srv/raftfs/n1.conf &' >n1.log 2>&1
inside raftfsctl health --wait=60s >health.log || says_well health.log || fail "the cluster is not well"
echo '/srv/raftfs/client.conf /mnt/kv fuse.raftfs _netdev,nosuid,nodev 0 0' >"$system/etc/fstab"
inside mount /mnt/kv || fail "mount"

say "it counts words as tr, sort and uniq do"
inside 'cat >/mnt/kv/text' <"$top/cluster/install/LICENSE"
tr -cs A-Za-z '\n' <"$top/cluster/install/LICENSE" | grep . | LC_ALL=C sort | uniq -c | awk '{ print $2 "\t" $1 }' >expected
result_of wc 'input: /text\nmap: @words\nreduce: @count\n' | cmp - expected || fail "the counts"

say "it runs a C plug-in that was compiled for that system"
cc --sysroot="$sysroot" -shared -fPIC -I "$system/usr/local/include" -o pages.so \
    "$system/usr/local/share/doc/raftfs/examples/pages.c" || fail "compile"
inside 'cat >/mnt/kv/pages.so' <pages.so
printf -- '- "GET /a HTTP/1.1" %s\n' '200 10' '404 5' | inside 'cat >/mnt/kv/log'
same "$(result_of pages 'input: /log\nmap: native: /pages.so\nreduce: native: /pages.so\n' | xargs)" "/a 2 1 15" "the sums"

say "the commands of jobs do not inherit the bundled libraries"
result_of env 'input: /log\nmap: env\n' >environment
grep -q ^PATH= environment && ! grep ^LD_ environment || fail "their environment"

say "they are confined, although this C library lacks the calls for that"
same "$(result_of confined 'input: /log\nmap: cd /; [ -e home/ann ] || echo hidden\n')" hidden "the node's files"
inside umount /mnt/kv || fail "umount"

say "an ordinary user mounts a private store"
mknod -m 666 "$system/tmp/fuse" c 10 229 && inside 'cp -a /tmp/fuse /run && mount --bind /run/fuse /dev/fuse' ||
    fail "a /dev/fuse for all users"
same "$(inside 'cd /home/ann && HOME=$PWD setpriv --reuid 1000 --regid 1000 --clear-groups sh -ec \
    "mkdir kv; raftfs kv >&2; echo mine >kv/file; cat kv/file; fusermount3 -u kv"')" mine "her file"
