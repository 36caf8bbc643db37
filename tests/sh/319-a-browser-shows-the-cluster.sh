#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/web
# The status page in a real browser: what a person reads there of a node, a mount, a quota and two jobs.
. "$(dirname "$0")/lib.sh"
need_own_network
need_fuse

browse() { # ARGUMENT...
    HOME=$T timeout 60 chromium --headless --no-sandbox --disable-gpu --user-data-dir="$T/browser" "$@" 2>browser.log
}
command -v chromium >/dev/null && browse --dump-dom about:blank | grep -q '<body>' || skip "chromium does not start here"

raftfsctl init "$T/cluster" --nodes 1 --groups 1 --port "$(free_port)" >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 1
await_shards
cluster_mount kv || fail "mount"
seq 1000 >kv/numbers
ctl snapshot take "<i>monday" >/dev/null || fail "snapshot take"
mkdir kv/limited && chmod 755 kv && wait_for 20 setfattr -n raftfs.quota.files -v 4 kv/limited || fail "set a quota"

say "a job that ends well, and one whose error looks like a script"
printf 'input: /numbers\nmap: cat\n' >kv/jobs/fine.job
printf 'input: /numbers\ntries: 1\nmap: echo "<script>document.title=1</script>" >&2; false\n' >kv/jobs/broken.job
same "$(cut -c 1-4 kv/jobs/fine/wait)" "done" "the end of the first job"
same "$(cut -c 1-6 kv/jobs/broken/wait)" failed "the end of the second job"

say "the page tells of them, of the node and of the mount"
# The browser looks for some seconds of its own time, which do not pass while it waits for an answer.
page_is_whole() {
    browse --virtual-time-budget=10000 --dump-dom "http://127.0.0.1:$port/" >page.html &&
        grep -q '>All is well<\|its disk takes' page.html && grep -q '<b>n1</b>' page.html && grep -q "$T/kv<" page.html &&
        grep -q 'Placement is ' page.html &&
        grep -q '<b>/limited</b><span class="dim">25 %<' page.html &&
        grep -q '1 snapshot holds' page.html && grep -q '<td>&lt;i&gt;monday</td><td>manual<' page.html &&
        grep -q '<b>fine</b><span class="well">done<' page.html && grep -q '<b>broken</b><span class="down">failed<' page.html
}
wait_for 20 page_is_whole || { cat page.html browser.log; fail "something is missing on the page"; }

say "figures that differ have different names"
grep -q ' free on a disk of ' page.html && grep -q '<th>Space for data</th>' page.html || fail "the two sizes of a disk"
grep -q '>requests per second<' page.html && grep -q '<b>Messages</b>' page.html || fail "the two rates"

say "what a user wrote is text there"
grep -q '&lt;script&gt;document.title=1&lt;/script&gt;' page.html || { cat page.html; fail "the error is not shown as it is"; }
grep -q '<title>raftfs</title>' page.html || fail "the script of a job ran"

say "a node without a quorum does not claim that there are no mounts or jobs"
raftfsctl init "$T/lone" --nodes 3 --port "$(free_port 3)" >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" | cat lone/n1.conf - >cluster/n2.conf
node_start 2
page_is_down() {
    browse --virtual-time-budget=1000 --dump-dom "http://127.0.0.1:$port/" >page.html && grep -q '>Not available<' page.html
}
wait_for 20 page_is_down || { cat page.html; fail "the page does not report the outage"; }
same "$(grep -cE 'id="(mounts|jobs)".*>Not known' page.html)" 2 "lists that are unknown"
grep -q '<b>?</b><span class="dim">mounts<' page.html || fail "the mounts are counted"
