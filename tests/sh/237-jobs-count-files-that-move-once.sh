#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# Files move between the directories of a spool. A job counts each once or fails, and with `snapshot: yes` it never fails.
. "$(dirname "$0")/lib.sh"
need_fuse
groups=2
cluster_start 1
ctl health --wait >/dev/null || fail "health"
cluster_mount mnt || fail "mount"

for d in $(seq 10 29); do mkdir -p "mnt/spool/$d" && echo x >"mnt/spool/$d/$d" || fail "write"; done
(while [ ! -e stop ] && mv mnt/spool/10/10 mnt/spool/29 && mv mnt/spool/29/10 mnt/spool/10; do :; done) &
mover=$!
count() { # NAME SNAPSHOT: prints the number of lines, or the error
    printf 'input: /spool/**\nsnapshot: %s\nreduce: @count\n' "$2" >"$1.job"
    if ! cp "$1.job" mnt/jobs/ 2>/dev/null; then
        cat mnt/jobs/last-error
    elif grep -q '^done' "mnt/jobs/$1/wait"; then
        cut -f 2 "mnt/jobs/$1"/out/part-*
    else
        cat "mnt/jobs/$1/error"
    fi
}
for run in $(seq "$(by_tier 1 10)"); do
    got=$(count "live$run" no)
    case $got in 20 | *"files keep moving"*) ;; *) fail "run $run of the live files: $got" ;; esac
    same "$(count "moment$run" yes)" 20 "run $run with a snapshot"
done
: >stop
wait $mover || fail "mv"
unmount "$T/mnt" || fail "unmount"
