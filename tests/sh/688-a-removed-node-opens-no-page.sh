#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/http cluster/raftfsd
# The key of a removed node no longer opens the status and metrics pages, also after a restart.
. "$(dirname "$0")/lib.sh"
need_own_network
command -v curl >/dev/null || skip "no curl"
cluster_start 1
http=$(free_port)
echo "http 0.0.0.0:$http" >>cluster/n1.conf
gets() { # NAME STATUS
    for page in "" metrics; do
        curl -sk --cert "cluster/$1.crt" --key "cluster/$1.key" -o /dev/null -w '%{http_code}' \
            "https://127.0.0.1:$http/$page" | grep -qx "$2" || return
    done
}
restart() {
    node_end 1
    node_start 1
    wait_for 30 gets n1 200 || fail "a member is refused"
}
ctl node add "n2=127.0.0.2:$(free_port)" --learner >add.log || fail "node add"
restart
gets n2 200 || fail "a learner is refused"
ctl node remove n2 >remove.log 2>&1 && wait_for 10 gets n2 403 || fail "the removed node is served"
restart
wait_for 10 gets n2 403 || fail "the restart has forgotten the removal"
