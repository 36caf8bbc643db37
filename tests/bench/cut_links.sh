#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# cut_links.sh - the longest stall of a program that saves and renames files while a link is cut. Needs root.
#
#   sh tests/bench/cut_links.sh ['drop_way n1 n2' ...]    commands of tests/lib/namespaces.sh; OPTIONS are the mount's
. "$(dirname "$0")/../sh/lib.sh"
. "$top/tests/lib/namespaces.sh"
need_fuse
net_make 3
net_cluster_init 3
nodes_start 3
await_shards
mkdir mnt
mounts=$T/mnt
nsenter --net="/run/netns/$net_tag.c" raftfs -o log="$T/mounts.log" -o "conf=$T/cluster/client.conf,${OPTIONS:-rw}" "$T/mnt" || fail "mount"
for d in $(seq 0 39); do mkdir "mnt/d$d"; done

work() {
    python3 - <<'PY'
import os, time
began, longest, n = time.monotonic(), 0, 0
while (before := time.monotonic()) < began + 6 or n <= 40:
    with open(f"mnt/d{n % 40}/new", "wb") as f:
        f.write(b"x" * 100000)
    os.rename(f"mnt/d{n % 40}/new", f"mnt/d{(n + 1) % 40}/old")
    longest, n = max(longest, time.monotonic() - before), n + 1
    if n == 40:
        open("working", "w").close()
        began = time.monotonic()
    time.sleep(0.01)
print(f"longest stall {longest:.2f} s, {n} files")
PY
}
has_no_detour() { ctl status --json | jq -e '[.. | .detours? | numbers] == [0, 0, 0]'; }

[ $# -gt 0 ] || set -- true 'drop_way n1 n2; drop_way n2 n1' 'drop_way n3 n1' 'cut_way n2 n3' \
    'drop_way c n1; drop_way n1 c' 'drop_way n2 c' 'cut_way c n3'
for cut; do
    wait_for 90 has_no_detour || fail "a detour stays"
    for g in 1 2 3; do wait_for 20 ctl leader move -g "$g" "n$g" || fail "leader move"; done
    printf '%-36s' "$cut"
    rm -f working
    work &
    wait_for 20 test -e working || fail "the program does not start"
    eval "$cut"
    wait $! || fail "the program got an error"
    net_heal
done
