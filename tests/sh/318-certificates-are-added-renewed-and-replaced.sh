#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/setup
# raftfsctl cert: a further client that may only read; new certificates, and another authority, while the cluster serves.
. "$(dirname "$0")/lib.sh"
need_own_network
port=$(free_port 4)
raftfsctl init "$T/cluster" --nodes 3 --port "$port" >init.log || fail "raftfsctl init"
http=$((port + 3))
echo "http 0.0.0.0:$http" >>cluster/n1.conf
nodes_start 3
cluster_mount "$T/kv" || fail "mount"
echo before >kv/file
metrics() { # [.revoked]: what a node answers to the laptop
    curl -sk --cert "cluster/laptop.crt$1" --key "cluster/laptop.key$1" -o /dev/null -w '%{http_code}' \
        "https://127.0.0.1:$http/metrics"
}

say "the list tells roles"
ctl cert list >list || fail "list"
grep -Eq '^n1 +node +20[0-9-]+ +36[45][0-9]$' list || { cat list; fail "n1 is not listed"; }
grep -Eq '^ca +authority ' list || { cat list; fail "the authority is not listed"; }

say "a client that may only read"
(cd cluster && raftfsctl -c admin.conf cert add reader --read-only) >/dev/null || fail "add"
same "$(stat -c %a cluster/reader.key)" 600 "the mode of its key"
same "$(raftfsctl -c cluster/reader.conf get 7:none 2>&1 | grep -c 'not found')" 1 "a read of it, from another directory"
expect_fail raftfsctl -c "$T/cluster/reader.conf" put 7:hello world -- "may not do this"
expect_fail ctl cert add reader -- "reader"
expect_fail ctl cert add n1 -- "n1"

say "a guest's certificate says what it may use, and opens no keys"
ctl cert add guest --subtree /home/ann/ --uid 1000:100 >/dev/null || fail "add"
same "$(ctl cert list | grep -c '^guest  *guest .* /home/ann as 1000:100$')" 1 "guests in the list"
expect_fail ctl cert add other --subtree home/ann -- "whole path"
expect_fail ctl cert add other --uid ann -- "expected numbers"
expect_fail raftfsctl -c "$T/cluster/guest.conf" get 7:none -- "is a guest's"

say "its mount shows at once what others write, and changes nothing"
mkdir reader && mounts="$mounts $T/reader"
raftfs -o log="$T/mounts.log" -o conf="$T/cluster/reader.conf" reader || fail "mount"
grep -q "^raftfs $T/reader fuse.raftfs ro," /proc/self/mounts || fail "it is not mounted read-only"
same "$(cat reader/file)" before "the file there"
# cp(1) looks for holes in a text of more than 512 bytes, as the plan is with this comment.
echo word >kv/new && printf 'input: /new\nmap: cat # %0600d\nreduce: @count\n' 0 >kv/jobs/wc.job || fail "write"
same "$(cat reader/new)" word "a new file there"
same "$(grep -c ^done reader/jobs/wc/wait)" 1 "the job there"
same "$(cut -f 2 reader/jobs/wc/out/part-*)" 1 "its result there"
cp reader/jobs/wc/plan . || fail "copy its plan from there"
expect_fail touch reader/new -- "Read-only file system"
expect_fail flock reader/new true -- "No locks available"
rm kv/new || fail "remove"
expect_fail cat reader/new -- "No such file"
[ "$(id -u)" != 0 ] || raftfs -o remount,rw "$T/reader" || fail "remount"
expect_fail touch reader/new -- "Read-only file system"
expect_fail dd if=/dev/null of=reader/file -- "Read-only file system"
same "$(ctl session list | grep -c "^[0-9].*$T/")" 1 "mounts with a session"

say "a revoked certificate opens nothing, and what it has opened ends"
ctl cert add laptop >/dev/null || fail "add"
mkdir laptop && mounts="$mounts $T/laptop"
raftfs -o log="$T/mounts.log" -o conf="$T/cluster/laptop.conf" laptop || fail "mount"
same "$(cat laptop/file)" before "the file there"
same "$(metrics "")" 200 "the metrics there"
expect_fail ctl cert revoke admin -- "your own certificate"
expect_fail ctl cert revoke n1 -- "node remove n1"
ctl cert revoke laptop >/dev/null || fail "revoke"
all_know() { [ "$(grep -l "certificate was revoked" n?.log | wc -l)" = 3 ]; }
wait_for 10 all_know || fail "a node still lets it in"
# The error may come as late as close(), which a shell does not look at.
! echo changed | timeout 5 dd of=laptop/file conv=fsync 2>/dev/null || fail "the mount still writes"
same "$(cat kv/file)" before "the file"
same "$(metrics .revoked)" 403 "the metrics, once it is revoked"
ctl cert add laptop >/dev/null || fail "the name is not free again"

say "new certificates while files are written; nobody is started anew"
ends() { ctl status --json | jq '[.nodes[].counters.certificate_ends] | min'; }
old_end=$(ends)
ctl cert renew ca n1 n2 n3 client >/dev/null || fail "renew"
uses_new() { # NODE: it looks at the files when somebody opens a connection
    ctl status
    grep "new certificates are in use" "n$1.log"
}
for node in 1 2 3; do wait_for 10 uses_new $node || fail "n$node does not use them"; done
[ "$(ends)" -gt "$old_end" ] || fail "status tells when the old certificates end"
echo renewed >kv/file || fail "no write with new certificates"
expect_fail ctl cert renew nobody -- "nobody"

say "another authority: its certificates and those of the former one are taken meanwhile"
cp cluster/reader.crt stolen.crt && cp cluster/reader.key stolen.key || fail "copy"
sed "s|$T/cluster/reader|$T/stolen|" cluster/reader.conf >stolen.conf
reads() { raftfsctl -c "$1" --timeout "${2:-30}" get 7:none 2>&1 | grep -q "not found"; }
ctl cert rotate >/dev/null || fail "rotate"
expect_fail ctl cert rotate --finish -- "still signed by the former authority"
ctl cert renew n1 n2 n3 client admin reader laptop guest >/dev/null || fail "renew"
reads stolen.conf || fail "the old certificate is refused too early"

say "in the end those of the former one open nothing"
ctl cert rotate --finish >/dev/null || fail "finish"
reads cluster/reader.conf || fail "the new certificate is refused"
! reads stolen.conf 5 || fail "the old certificate is still taken"
node_kill 2
node_start_and_meet 2
echo rotated >kv/file || fail "no write after the change"
same "$(cat kv/file)" rotated "the file"
same "$(cat reader/file)" rotated "the file, as the mount that only reads has it since the beginning"
