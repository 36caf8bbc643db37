#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/node
# A setting overrides the files of all nodes, also of one that was down, until it is removed. A node that is added gets
# the keys of the others' files.
. "$(dirname "$0")/lib.sh"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
printf 'scrub-rate 1G\njob-min-uid 2000\njob-access network /apps\n' >>cluster/n2.conf
nodes_start 3
await_level cluster
finds() { ctl health | grep "$1"; }
is_not_found() { ! finds "$1"; }

say "each value is shown with its origin"
same "$(ctl set heal-after)" "heal-after 30m (in n1.conf, n2.conf, n3.conf)" "the files agree"
same "$(ctl set scrub-rate)" "scrub-rate varies (1024M in n2.conf; otherwise 16M)" "the files differ"
same "$(ctl set | head -n 1)" "jobs all (the default)" "the first line"
same "$(ctl set job-access)" "job-access varies (a list in n2.conf; otherwise none)" "a list in a file"

say "mistakes are named, and change nothing"
expect_fail ctl set heal-afer 1h -- 'did you mean "heal-after"'
expect_fail ctl set heal-after 10 -- "a number with a unit"
expect_fail ctl set heal-after '' -- "a number with a unit"
expect_fail ctl set store-cache 1G -- "each node's file"
expect_fail ctl set jobs of -- 'no user "of"'
expect_fail raftfsctl -c cluster/client.conf set jobs off -- "administrator"
expect_fail ctl set job-access 'network apps' -- '"apps" is neither network nor a path'
expect_fail raftfsctl -c cluster/client.conf set job-access all -- "administrator"
ctl set --json | jq -e 'all(.[]; .set == null)' || fail "something is set: $(ctl set)"

say "an empty list overrides the files, too"
same "$(ctl set job-access '')" "job-access none (overrides a list in n2.conf)" "the answer"

say "a listed user whom a node refuses is named"
ctl set jobs 1500 2>&1 | grep "excludes uid 1500 on n2:" && ctl set jobs default || fail "no warning"

say "a node that was down learns of a change"
node_end 3
same "$(ctl set heal-after 600s)" "heal-after 10m (overrides 30m in n1.conf, n2.conf)" "the answer"
node_start 3
wait_for 30 grep 'setting key=heal-after value=10m overrides=30m' n3.log || fail "n3 does not log it"

say "alarms begin and end, and a scrub starts"
for key in backup-max-age scrub-max-age; do
    ctl set $key 1s && wait_for 30 finds "within $key" || fail "$key has no effect: $(ctl health)"
    ctl set $key default && wait_for 30 is_not_found "within $key" || fail "$key stays: $(ctl health)"
done
has_scrubbed() { ctl scrub status --json | jq -e '.running or .last'; }
ctl set scrub-period 1s && wait_for 30 has_scrubbed && ctl set scrub-period never || fail "no scrub starts"

say "a new node admits no user whom another refuses"
wait_for 30 finds "job-min-uid is 1000 on n1, but 2000 on n2" || fail "health: $(ctl health)"
node_come 4 add "n4=127.0.0.1:$(free_port)"
grep -q "job-min-uid 2000" come4.log || fail "node add does not say so"
same "$(grep -E '^(heal-after|job-min-uid)' cluster/n4.conf | xargs)" "heal-after 30m job-min-uid 2000" "n4.conf"
