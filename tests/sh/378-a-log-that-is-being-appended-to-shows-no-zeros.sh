#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse/kcache fs/fuse/relay
# Programs that follow a growing log get only what was written, never the zeros that pad the kernel's last page.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
cluster_start 1
await_level cluster
for kind in plain writeback guest; do
    mount_kind $kind
    mkdir $kind/of-$kind || fail "mkdir"
done

for pair in plain:plain writeback:writeback guest:guest guest:plain plain:guest; do
    writer=${pair%:*} reader=${pair#*:}
    log=of-$writer/$reader
    python3 "$top/tests/lib/growing_log.py" "$writer/$log" "$reader/$log" "$(by_tier 200 10000)" >counts &&
        read -r reads zeros <counts || fail "$writer writes, $reader reads"
    say "$writer writes, $reader reads $reads times"
    same "$zeros" 0 "reads with zeros"
done
