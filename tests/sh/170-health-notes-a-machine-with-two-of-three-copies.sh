#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/survey
# A change that leaves two of three copies on one machine is warned of first. Then health notes it, and stays well.
. "$(dirname "$0")/lib.sh"
command -v curl >/dev/null || skip "no curl"
port=$(free_port 3)
notice='if the machine 127.0.0.2 fails.*(n2, n4)'
is_noted() { ctl health >said; grep -q "$notice" said; }
is_not_noted() { health && ! ctl health | grep -q 'if the machine'; }
warns_first() { head -n 1 "$1" | grep -q "^Warning: .*$2" || fail "no warning at first: $(cat "$1")"; }

raftfsctl init cluster --shards 6 --node "n1=127.0.0.1:$port" --node "n2=127.0.0.2:$port" --node "n3=127.0.0.3:$port" \
    >/dev/null || fail "init"
echo "http 127.0.0.1:$((port + 2))" >>cluster/n1.conf
nodes_start 3
await_shards
wait_for 60 is_not_noted || fail "$(ctl health)"

say "a dead node is replaced on a surviving machine"
node_kill 3
node_come 4 replace n3 "n4=127.0.0.2:$((port + 1))"
warns_first come4.log "only two machines"
wait_for 60 is_noted || fail "$(cat said)"
wait_for 60 health || fail "it is not well: $(ctl health)"
page_has_it() { curl -s "http://127.0.0.1:$((port + 2))/health.json" | jq -e '.. | objects | select(.kind == "crowded-host")'; }
wait_for 60 page_has_it || fail "the status page lacks the notice"

say "the advice ends the notice"
grep -q 'raftfsctl node replace n4 ' said || fail "$(cat said)"
node_come 5 replace n4 "n5=127.0.0.5:$port"
! grep Warning come5.log || fail "a warning of a sound change"
wait_for 60 is_not_noted || fail "$(ctl health)"

say "a removal and a new address are warned of, too"
ctl node add "n6=127.0.0.2:$((port + 2))" --learner >said 2>&1 || fail "node add: $(cat said)"
ctl node remove n5 >said 2>&1 || fail "node remove: $(cat said)"
warns_first said "only two machines"
ctl node address n6 "127.0.0.1:$((port + 1))" >said 2>&1 || fail "node address: $(cat said)"
warns_first said "only two machines"
