#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# raftfsctl rescue: two of three machines are lost for good. Files, their times and jobs are there in a
# new cluster that is made from the third, and nothing of the old one takes part in it.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount mnt || fail "mount"
mkdir mnt/dir && head -c 300000 /dev/urandom >mnt/dir/large && ln -s large mnt/dir/link || fail "write"
touch -d "2020-01-02 03:04:05" mnt/dir/large
printf 'input: /dir/link\nmap: wc -c\nreduce: cat\n' >mnt/jobs/count.job
cat mnt/jobs/count/wait >/dev/null || fail "job"
mkdir copy && cp -a mnt/dir mnt/jobs/count/out copy || fail "copy"
unmount "$T/mnt" || fail "unmount"

expect_fail raftfsctl rescue "$T/cluster/n1" "$T/new" -- "is in use"
# The other two can commit without n1. Once all replicas agree, it has everything.
await_shards
wait_for 30 ctl check || fail "check: $(ctl check)"
for i in 1 2 3; do node_kill $i; done
sums() { find cluster/n1 -type f -exec md5sum {} + | sort; }
sums >before

say "first it tells what there is, and asks"
expect_fail raftfsctl rescue "$T/cluster/n1" "$T/new" -- "If they are permanently lost, add --give-up n2,n3"
grep -q "group 3 up to entry" .out || { cat .out; fail "it does not say what n1 has"; }
expect_fail raftfsctl rescue --give-up n2 "$T/cluster/n1" "$T/new" -- "nothing was created yet"
[ ! -e new ] || fail "something was made"

say "then it makes a cluster, and leaves the old files as they were"
raftfsctl rescue --give-up n2,n3 "$T/cluster/n1" "$T/new" >said || fail "rescue"
sums | cmp - before || fail "the old directory was changed"
raftfsd -c "$T/new/n1.conf" >n1.log 2>&1 &
kill_at_end $!
wait_for 20 raftfsctl -c "$T/new/admin.conf" status || fail "it does not serve"
wait_for 20 raftfsctl -c "$T/new/admin.conf" check || fail "check"

say "an old node that is found again is no part of it"
node_start 2
wait_for 20 grep -q "unreachable node=1" n2.log || fail "n2 has met n1"
node_kill 2

say "all is there, and can be changed"
mkdir after && mounts="$mounts $T/after"
raftfs -o log="$T/mounts.log" -o conf="$T/new/client.conf" after || fail "mount the new cluster"
diff -r copy/dir after/dir && diff -r copy/out after/jobs/count/out || fail "files differ"
same "$(stat -c %y after/dir/large)" "$(stat -c %y copy/dir/large)" "the time of a file"
echo new >after/dir/new && rm after/dir/large || fail "change"
unmount "$T/after" || fail "unmount"
