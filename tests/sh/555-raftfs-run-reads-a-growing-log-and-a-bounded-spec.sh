#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/local
# raftfs-run tells a log that grows from a table that is rewritten, and stops reading a spec that is too long.
. "$(dirname "$0")/lib.sh"
PATH=$bin/mr/local:$PATH
mkdir in

# The first task changes the file of the second.
run() { # COMMAND
    printf '1000\n25' >in/2
    printf 'input: /in\nsplit: 128K\nmap: case $MR_INPUT in */1) cat >/dev/null; %s ;; *) cat ;; esac\n' "$1" >x.job
    seq -f '%07.0f' 16384 >in/1
    raftfs-run -m "$T" x.job
}

say "a log is read up to its last complete line"
same "$(run "echo 00 >>$T/in/2")" 1000 "the result"
same "$(run "echo >>$T/in/2")" "$(printf '1000\n25')" "the result"

say "a file that is rewritten and longer fails the job"
expect_fail run "seq 100 1<>$T/in/2" -- 'input changed: /in/2'

say "a spec that does not end is refused"
expect_fail raftfs-run -m "$T" /dev/zero -- 'more than 65536 bytes'
bytes=$(seq 20000 | wc -c)
seq 20000 | {
    expect_fail raftfs-run -m "$T" /dev/stdin -- 'more than 65536 bytes'
    same "$(wc -c)" $((bytes - 65537)) "what is left in the pipe"
}
