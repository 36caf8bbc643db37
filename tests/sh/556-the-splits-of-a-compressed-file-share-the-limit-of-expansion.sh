#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: mr/service mr/local
# The limit of expansion begins at 10 GiB of text, however a file is split.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v pzstd >/dev/null || skip "no pzstd"
PATH=$bin/mr/local:$PATH
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"
await_level cluster

yes "$(printf '%01023d' 0)" | head -c 64M | pzstd -q -c >piece
make_input() { # GIB
    for _ in $(seq $(($1 * 16))); do cat piece; done >mnt/in.zst
}
run() { # PIECES-IN-A-SPLIT [RATIO]
    printf 'input: /in.zst\nsplit: %s\nmap: wc -c\nexpansion: %s\n' $((4 * $1 * $(wc -c <piece))) "${2:-200}" >x.job
    cp x.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
    timeout 600 cat mnt/jobs/x/wait | grep -q '^done' || { cat mnt/jobs/x/error >&2; return 1; }
}

say "splits of 2 GiB pass in a file of less than 10 GiB"
make_input 4
run 32 || fail "refused"
raftfs-run -m mnt x.job || fail "refused by raftfs-run"

say "small splits do not escape the limit"
make_input 11
expect_fail run 8 -- 'expands too far (if that is expected, write expansion: any)'
expect_fail raftfs-run -m mnt x.job -- 'expands too far (if that is expected, write expansion: any)'

say "the key lifts it"
run 8 any || fail "refused"
