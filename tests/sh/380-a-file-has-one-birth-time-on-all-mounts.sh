#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/file
# statx(2) reports when a file was made, and all else as stat(2) does.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v getfattr >/dev/null || skip "no getfattr"
printf '6.6\n%s\n' "$(uname -r)" | sort -CV || skip "FUSE has birth times from Linux 6.6 on"
cluster_start 1
cluster_mount "$T/a" && cluster_mount "$T/b" || fail "mount"
birth() { stat -c %.9W "$1"; }

say "it is the first ctime, whatever changes later"
mkdir a/dir && mkfifo a/fifo && ln -s file a/link && perl -e 'open F, ">a/file" or die' || fail "make files"
for name in dir fifo link file; do
    made=$(stat -c %.9Z "a/$name")
    same "$(birth "a/$name")" "$made" "the birth of $name"
    touch -h -d 1999-01-01 "b/$name" && mv "b/$name" "b/$name.2" || fail "change $name"
    [ $name != file ] || echo more >b/file.2
    same "$(birth "a/$name.2") $(birth "b/$name.2")" "$made $made" "the birth of $name afterwards"
done

say "the other attributes are those of stat(2)"
[ "$(id -u)" != 0 ] || { mknod a/device c 300 70000 && chown 12:34 a/device; } || fail "mknod"
touch -a -d '1960-01-01 00:00:00.5' a/file.2
all='%n %i %f %h %u %g %s %b %o %t %T %.9X %.9Y %.9Z'
same "$(stat --cached=never -c "$all %W" b/* | sed 's/ [^ ]*$//')" "$(stat --cached=never -c "$all" b/*)" "attributes"

say "the kernel caches the answer, and drops it before a change"
exec 3<a/file.2
is_cached() { birth - <&3 && [ "$(getfattr -n raftfs.kept --only-values /proc/self/fd/3)" = 1 ]; }
for size in 10 20 30; do
    wait_for 10 is_cached || fail "the attributes are not cached"
    truncate -s $size b/file.2
    same "$(stat -c '%s %.9W' - <&3)" "$size $made" "size and birth"
done
exec 3<&-

say "a synthetic file is as old as its directory"
printf 'input: /file.2\nmap: @words\nmode: check\n' >a/jobs/j.job
[ "$(birth a)" != 0.000000000 ] || fail "the root has no birth time"
same "$(birth b/jobs/j/status)" "$(birth a/jobs/j)" "a job's status"
same "$(birth b/jobs/README)" "$(birth a/jobs)" "README"
same "$(birth b/.raftfs) $(birth b/.raftfs/health)" "$(birth a) $(birth a)" ".raftfs"
