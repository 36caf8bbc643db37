#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/survey
# A node whose disk hangs still answers, so it is not healed. health says so, and its advice leads to healing.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/slow_disk.sh"
health_says() { ctl --timeout 3 health >health; grep -q "$1" health; }
raftfsctl init cluster --nodes 4 --port "$(free_port 4)" --groups 2 >init.log || fail "init"
sed -i 's/^heal-after .*/heal-after 3s/' cluster/n?.conf
nodes_start 4
ctl health --wait=60 >/dev/null 2>&1 || fail "not well"
put_until_stop &
writer=$!

: >"disk/hung-$(node_pid 2)"
wait_for 30 health_says "^n2 cannot write for .*its disk hangs.*kill its raftfsd" || fail "$(cat health)"
[ "$(head -n 1 health)" != well ] || fail "$(cat health)"

node_kill 2
wait_for 90 health_says "n2: healing is done" || fail "not healed: $(cat health)"
touch stop
wait $writer || fail "a write failed"
