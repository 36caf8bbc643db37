#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: quick. Folders: cluster/raftfsd
# raftfsctl init, three raftfsd, put, get, scan, status in both forms.
. "$(dirname "$0")/lib.sh"
cluster_start 3

say "keys are private, nothing else is"
same "$(stat -c %a "$T/cluster/ca.key")" 600 "mode of ca.key"
same "$(find "$T/cluster" -name '*.key' ! -perm 600 | wc -l)" 0 "keys that others may read"

say "raw keys"
ctl put 7:hello world || fail "put"
same "$(ctl get 7:hello)" world "get"
ctl put 7:help me && ctl scan 7:hel | grep -q help || fail "scan"
ctl del 7:hello && expect_fail ctl get 7:hello -- "not found"
long=$(printf '%01022d' 0) # no key is longer
head -c 1048576 /dev/zero | ctl put "8:$long" - && ctl put 8:1 behind || fail "put of a long key"
same "$(ctl scan 8: | cut -c 1-3)" "8:0
8:1" "keys, the first of which fills a page"

say "status"
# The first groups are still being made, and a busy machine has elections.
marks_leader() { ctl status >status && grep -q "^n$(leader) .*leader" status; }
wait_for 20 marks_leader || { cat status; fail "the leader is not marked"; }
grep -q "not in the configuration" status && { cat status; fail "a node of admin.conf is not known"; }
ctl status --json | jq -e '.groups[0] | .term > 0 and .commit > 0 and .applied > 0' >/dev/null ||
    fail "status --json"
caught_up() { ctl status --json | jq -e '[.groups[0].members[].lag] | max == 0' >/dev/null; }
wait_for 10 caught_up || fail "a follower lags"

say "one node stopped: still served, and said"
victim=$(leader)
node_kill "$victim"
ctl put 7:again yes && same "$(ctl get 7:again)" yes "after the leader's death"
ctl status | grep -qi "n$victim.*unreachable" || { ctl status; fail "status does not say so"; }
node_start "$victim"
wait_for 20 caught_up || fail "n$victim does not catch up"
