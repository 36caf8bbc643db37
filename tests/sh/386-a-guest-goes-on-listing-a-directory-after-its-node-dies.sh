#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# A guest's node is killed in the middle of a listing. The next node continues it: git retries a failing readdir forever.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/kv" || fail "mount"
mkdir -p kv/d/sub || fail "mkdir"
seq -f '%0200g' 300 >names # more than one getdents returns
(cd kv/d/sub && xargs touch) <names || fail "touch"
ctl cert add guest --subtree /d >/dev/null && guest_mount guest -o log="$T/guest.log" || fail "mount a guest"

mkfifo gate
python3 -uc '
import os
entries = os.scandir("guest/sub")
print(next(entries).name)
open("gate").close()
for entry in entries:
    print(entry.name)' >listing &
lister=$!
wait_for 60 [ -s listing ] || fail "the listing does not begin"
node_kill "$(sed -n 's/.*served by=n\([0-9]\).*/\1/p' guest.log | tail -n 1)"
: >gate
wait $lister || fail "the listing fails"
sort listing | cmp - names || fail "the listing does not have each name once"
