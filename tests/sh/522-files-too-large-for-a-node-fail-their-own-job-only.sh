#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# A job brings a file that does not fit on the node's disk. It fails, and another job's task goes on: the
# disk was not filled up.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 700m
embedded_mount "$T/mnt" -o data="$T/small/store" || fail "mount"
echo text >mnt/in
truncate -s 900M mnt/large || fail "truncate"
mkdir -m 777 for-all
mkfifo -m 666 for-all/go
printf 'input: /in\ntries: 1\nmap: touch %s/began; read -r _ <%s/go; cat\n' "$T/for-all" "$T/for-all" \
    >mnt/jobs/small.job
wait_for 60 [ -e for-all/began ] || fail "the small job does not begin"
printf 'input: /in\nfiles: /large\nmap: cat\n' >mnt/jobs/large.job
timeout 60 cat mnt/jobs/large/wait | grep '^failed' || fail "the large job did not fail"
grep -q "nearly full" mnt/jobs/large/error || { cat mnt/jobs/large/error; fail "not for that reason"; }
timeout 20 sh -c 'echo >for-all/go' # nobody reads it if the task was killed
timeout 60 cat mnt/jobs/small/wait | grep '^done' || { cat mnt/jobs/small/error; fail "so did the small job"; }
unmount "$T/mnt" || fail "unmount"
