#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service/coord mr/local
# An incremental job may publish its result inside its input.
# shellcheck disable=SC2016
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
mkdir -p mnt/in/sub && echo a >mnt/in/sub/a.jpg && ln -s in mnt/alias || fail "setup"
keep() { printf '%s\n' 'every: 100ms' 'overwrite: yes' "$@" | job_run j; }
has() { grep -rq "$1" mnt/in/small; }
maps_each_once() { # LINE...
    rm -rf mnt/in/b.jpg mnt/in/small mnt/jobs/j
    keep 'each: file' 'map: cp "$1" "$2"' "$@"
    echo new >mnt/in/b.jpg && wait_for 30 has new || fail "no update: $(cat mnt/jobs/j/error)"
    skipped=$(sed -n 's/^skipped.*\(directories [0-9]*\).*/\1/p' mnt/jobs/j/status)
    echo kill >mnt/jobs/j/ctl && cat mnt/jobs/j/wait >/dev/null
    same "$(find mnt/in/small -name '*.jpg' | wc -l)" 2 "results with $*"
}

say "neither the output nor the job's directory is read, by any path"
maps_each_once 'input: /**/*.jpg' 'output: /in/small'
same "$skipped" "directories 1" "skipped input, which is only the link"
maps_each_once 'input: /in/**' 'output: /alias/small' 'snapshot: yes'
echo c >mnt/in/c
maps_each_once 'input: /in /in/sub' 'output: /in/small'
same "$skipped" "" "skipped input"

say "submission and raftfs-run do not check the columns of an earlier result"
mkdir mnt/t && printf 'k,n\nx,1\n' >mnt/t/a
for _ in 1 2; do
    keep 'input: /t/**' 'format: csv' 'header: yes' 'map: @select n' 'output: /t/n'
    echo kill >mnt/jobs/j/ctl
done
same "$("$bin/mr/local/raftfs-run" -m mnt j.job)" 1 "raftfs-run"

say "a job that has no other input is refused"
printf '%s\n' 'input: /t/n' 'map: cat' 'output: /t/n' 'overwrite: yes' 'mode: keep' >j.job
expect_fail cp j.job mnt/jobs -- "Invalid argument"
grep -q 'its own output' mnt/jobs/last-error || fail "$(cat mnt/jobs/last-error)"
unmount "$T/mnt" || fail "unmount"
