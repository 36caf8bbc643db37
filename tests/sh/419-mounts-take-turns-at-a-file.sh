#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/data
# An ordinary, a write-back and a guest mount append to one log without a pause. A distant mount, which loses every race
# against them, still changes the log, and no line is lost.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
need_own_network
cluster_start 3
await_level cluster
await_shards
for kind in plain writeback guest; do mount_kind $kind; done
mkdir far && mounts="$mounts $T/far"
ports=$(grep -o '127\.0\.0\.1:[0-9]*' cluster/client.conf | cut -d : -f 2 | paste -s -d ,)
python3 "$top/tests/lib/distant.py" 20 "$ports" raftfs -o "log=$T/far.log,conf=$T/cluster/client.conf" "$T/far" &
kill_at_end $!
wait_for 60 test -d far/.raftfs || fail "no distant mount"

mkdir writeback/d && head -c 2M /dev/zero >writeback/d/log && sync writeback/d/log || fail "create"
cat >append.py <<'PY'
import os, sys
mount, lines = sys.argv[1], int(sys.argv[2])
fd = os.open(f"{mount}/d/log", os.O_WRONLY | os.O_APPEND | os.O_DSYNC)
for n in range(lines):
    if os.path.exists("stop"):
        break
    os.write(fd, f"{mount} {n}\n".encode())
    print(mount, n, flush=True)
PY
appenders=
for kind in plain writeback guest; do
    python3 append.py $kind 1000000000 >$kind.lines &
    appenders="$appenders $!"
    kill_at_end $!
done
has_lines() { [ "$(wc -l <"$1.lines")" -ge "$2" ]; }
all_go_on() {
    for kind in plain writeback guest; do
        wait_for 60 has_lines $kind $(($(wc -l <$kind.lines) + 20)) || fail "the $kind mount does not append"
    done
}
all_go_on

say "the distant mount appends"
timeout 60 python3 append.py far 20 >far.lines || fail "only $(wc -l <far.lines) lines"

say "it overwrites the beginning"
head -c 2M /dev/urandom >beginning
timeout 60 dd if=beginning of=far/d/log bs=2M conv=notrunc status=none || fail "dd"

say "it renames the log across groups"
from=d
for to in $(seq 6); do
    mkdir "plain/$to" && timeout 60 mv "far/$from/log" "far/$to/log" || fail "mv"
    from=$to
done

say "all go on when leaders change"
for victim in $(majority_without guest.log | cut -d ' ' -f "$(by_tier 1 1,2)"); do
    node_kill "$victim"
    all_go_on
    node_start_and_meet "$victim"
done
for group in $(by_tier '' '1 2 3'); do
    for change in leave join; do
        raftfsctl -c cluster/admin.conf --timeout 60 group $change "$group" && await_shards || fail "group $change"
        all_go_on
    done
done

: >stop
for pid in $appenders; do wait "$pid" || fail "an appender has failed"; done
cmp -n 2M beginning "plain/$from/log" || fail "the beginning"
tail -c +$((2097152 + 1)) "plain/$from/log" | sort -s -k 1,1 >found
cat far.lines guest.lines plain.lines writeback.lines | cmp - found || fail "the lines"
