#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr
# A job of root that may not read its input or its script says that it runs as nobody.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root"
embedded_mount "$T/mnt" || fail "mount"
await_level store
echo word | tee mnt/in >mnt/closed && chmod 600 mnt/closed
for lines in 'input: /closed' 'input: /in\nfiles: /closed'; do
    printf '%b\nmap: cat\n' "$lines" >mnt/jobs/x.job
    wait_says mnt/jobs/x failed
    grep -q "/closed: .*root's jobs run as .*nobody" mnt/jobs/x/error || fail "$(cat mnt/jobs/x/error)"
done
unmount "$T/mnt" || fail "unmount"
