#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/backup cluster/client cluster/node fs/guest mr/service
# A backup, a shuffle, a guest and a shard move each finish beside a writer that fills links of 20 Mbit/s. Nothing is
# sent twice.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/full_links.sh"
full_cluster 3
kib=$(by_tier 2048 16384)
mkdir kv/d backups
base64 /dev/urandom | head -n $((kib * 1024 / 77)) >data && cp data kv/d/data || fail "write"

say "a backup"
# It also holds what the writer has stored by then.
back_up() { ctl backup --json backups >backup.json && needed=$(($(jq .bytes backup.json) / 1024)); }
beside_writer backup "$kib" back_up
has_grown_by client_bytes_sent "$needed" || fail "rows were sent twice"
mount_with saved -o backup="$T/backups" && cmp data saved/d/data || fail "the backup is wrong"
unmount saved

say "a shuffle"
printf 'input: /d/data\nmap: cat\nreduce: cut -c 1-8\nsplit: %sK\nreduces: 3\n' $((kib / 4)) >shuffle.job
run_job() { cp shuffle.job kv/jobs && grep -q "done" kv/jobs/shuffle/wait; }
beside_writer shuffle $((kib * 3 / 2)) run_job
same "$(LC_ALL=C sort kv/jobs/shuffle/out/part-* | cksum)" "$(cut -c 1-8 data | LC_ALL=C sort | cksum)" "the result"
[ "$new_leaders" -gt 0 ] || ! grep 'cannot be fetched' n?.log || fail "a fetch was given up"

say "a guest"
ctl cert add guest --subtree /d >/dev/null && net_mount guest guest || fail "mount a guest"
beside_writer "a guest's write" $((kib * 4)) dd if=data of=guest/copy bs=1M conv=fsync status=none
beside_writer "a guest's read" $((kib * 2)) cmp data guest/copy
cmp data kv/d/copy || fail "the guest's file is wrong"
unmount guest

say "a shard move"
for i in $(seq $((kib / 256))); do ctl put "9:k$i" - <block || fail "put"; done
beside_writer "shard move" $((kib * 3)) ctl --timeout 600 shard move 9 "$(ctl config --json | jq '.owners[9] % 3 + 1')"
for i in $(seq $((kib / 256))); do ctl get "9:k$i" >value && cmp -n 262144 value block || fail "value $i is wrong"; done
