#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# mixed_cluster.sh BUILD - a shell test for arm64.sh: nodes and mounts of two architectures are one file system.
# BUILD has the programs of the other one. Names, contents and keys have bytes above 127, for char is signed on only one.
other=$(realpath "$1")
. "$(dirname "$0")/../sh/lib.sh"
need_fuse
foreign=3 # the nodes of the other architecture
node_start() {
    program=raftfsd
    case $foreign in *$1*) program=$other/raftfsd ;; esac
    "$program" -c "$T/cluster/n$1.conf" >>"$T/n$1.log" 2>&1 &
    eval "pid_$1=$!"
    kill_at_end $!
}
foreign_mount() { # CONF DIR
    mkdir -p "$2" && mounts="$mounts $T/$2" && "$other/fs/fuse/raftfs" -o log="$T/mounts.log" -o conf="$T/cluster/$1.conf" "$T/$2"
}
leads() { ctl leader move "n$1" && [ "$(leader)" = "$1" ]; }
agree() { "$other/cluster/ctl/raftfsctl" -c "$T/cluster/admin.conf" check >checked; }
count_words() { # MOUNT JOB
    printf 'input: /*/wörds*\nsplit: 64K\nmap: tr " " "\\n"\nreduce: @count\nreduces: 5\ntries: 1\n' >"$1/jobs/$2.job"
    timeout 300 cat "$1/jobs/$2/wait" >/dev/null || fail "$2: $(cat "$1/jobs/$2/status")"
    cat "$1/jobs/$2/out"/part-* | LC_ALL=C sort | cmp - counted || fail "$2: the counts"
}

mkdir tree
for i in $(seq 40); do
    awk -v i="$i" 'BEGIN { for (n = 0; n < 2000; n++) print "é" (n * i) % 97, "\377" n % 13, "z" n % 7 }' >"tree/wörds-$i-€"
done
head -c 5000000 /dev/urandom >tree/random
cat tree/wörds* tree/wörds* | LC_ALL=C tr ' ' '\n' | LC_ALL=C sort | LC_ALL=C uniq -c |
    LC_ALL=C awk '{ print $2 "\t" $1 }' | LC_ALL=C sort >counted

cluster_start 3
cluster_mount native && foreign_mount client foreign || fail "mount"

say "what one architecture writes under a leader of the other, the other reads"
wait_for 60 leads 3 && cp -a tree native/a || fail "write"
wait_for 60 leads 1 && cp -a tree foreign/b || fail "write"
diff -r tree foreign/a && diff -r tree native/b || fail "read"
same "$(cd native && ls -flR --full-time a b)" "$(cd foreign && ls -flR --full-time a b)" "the listings"

say "tasks of both send a key to the same reduce"
count_words foreign mixed
wait_for 60 agree || fail "the replicas: $(cat checked)"

say "each architecture opens the other's data directories"
unmount "$T/native" && unmount "$T/foreign" || fail "unmount"
for i in 1 2 3; do node_end $i; done
foreign='1 2'
nodes_start 3
cluster_mount native || fail "mount"
diff -r tree native/a && diff -r tree native/b || fail "read"
count_words native swapped
for part in native/jobs/mixed/out/part-*; do
    cmp "$part" "native/jobs/swapped/out/${part##*/}" || fail "the parts of the two jobs"
done
wait_for 60 agree || fail "the replicas: $(cat checked)"

say "a guest of the other architecture reads and writes, also with O_DIRECT"
ctl cert add guest --subtree /a >/dev/null && foreign_mount guest guest || fail "mount"
diff -r tree guest || fail "read"
dd if=guest/random of=guest/copy bs=1M iflag=direct oflag=direct status=none && cmp tree/random native/a/copy ||
    fail "O_DIRECT"
