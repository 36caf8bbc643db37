#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service/worker
# With `each: file`, a file may be appended to before its turn, but not be modified.
# shellcheck disable=SC2016
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/in
# Runs the command while the first item holds up the last ones.
meanwhile() {
    rm -f go
    for i in $(seq 10 19); do seq 50000 >"mnt/in/$i"; done
    : >mnt/in/empty && seq 50000 >mnt/in/large && echo old >mnt/in/small
    printf '%s\n' 'input: /in' 'each: file' 'mode: local' \
        "map: until [ -e $T/go ]; do timeout 0.05 tail -f /dev/null; done; "'cp "$1" "$2"' >j.job
    cp j.job mnt/jobs && wait_for 60 grep -q 'running [1-9]' mnt/jobs/j/status || fail "no job"
    "$@" && touch go || fail "$*"
    timeout 100 cat mnt/jobs/j/wait >end
}
append() {
    for file in empty large small; do
        echo more >>mnt/in/$file && head -c 3M /dev/zero |
            dd of=mnt/in/$file bs=64K seek="$(stat -c %s mnt/in/$file)" oflag=seek_bytes conv=notrunc status=none || return
    done
}
modify() { echo new 1<>"$1" && echo more >>"$1"; }

say "a file that was appended to is read as it was"
meanwhile append
grep -q '^done' end || fail "$(cat mnt/jobs/j/error)"
same "$(cd mnt/jobs/j/out && cat empty large small | cksum)" "$({ seq 50000 && echo old; } | cksum)" "the result"

say "one that was also modified is an error"
for file in small large; do
    meanwhile modify mnt/in/$file
    grep -q "input changed: /in/$file" mnt/jobs/j/error || fail "$file: $(cat end mnt/jobs/j/error)"
done
unmount "$T/mnt" || fail "unmount"
