#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# -o replicas=3: map tasks run on all three, and reduces fetch what they made from each other.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" -o replicas=3 || fail "mount"
mkdir mnt/in
for i in $(seq 12); do seq "${i}00" "${i}99" >"mnt/in/$i"; done

# Each map takes a while, so that one node does not take them all.
cat >spread.job <<'JOB'
input:   /in
split:   file
map:     cat; timeout 0.5 tail -f /dev/null || :
reduce:  @count
reduces: 3
JOB
cp spread.job mnt/jobs/ || fail "submit: $(cat mnt/jobs/last-error)"
timeout 60 cat mnt/jobs/spread/wait | grep '^done' ||
    fail "it does not end: $(cat mnt/jobs/spread/status mnt/jobs/spread/error)"
same "$(cat mnt/jobs/spread/out/part-* | wc -l)" 1200 "lines counted"
unmount "$T/mnt" || fail "unmount"
