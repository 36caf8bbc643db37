#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/client fs/fuse fs/guest
# A guest whose writes fill a path of 400 kbit/s stays with its node. And its read goes on after the node's kernel has
# silently given up on the connection.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/full_links.sh"
full_cluster 3
mkdir kv/d
ctl cert add guest --subtree /d >/dev/null && net_mount guest guest || fail "mount a guest"
node=$(sed -n 's/.*served by=n\([0-9]\).*/\1/p' mounts.log)
head -c "$(by_tier 192 1024)K" /dev/urandom >data

# Only the path to its node is slow, so any other node would answer sooner. The queue holds three seconds.
limit_path() { # NAMESPACE ADDRESS
    tc -n "$net_tag.$1" -batch - <<END || skip "cannot limit a path"
qdisc add dev eth0 root handle 1: htb
class add dev eth0 parent 1: classid 1:1 htb rate 400kbit
qdisc add dev eth0 parent 1:1 tbf rate 400kbit burst 8k latency 3s
filter add dev eth0 parent 1: protocol ip u32 match ip dst $2 flowid 1:1
END
}

say "four files are written at once"
limit_path c "$(net_address "n$node")"
writers=
for i in 1 2 3 4; do
    dd if=data of=guest/$i bs=1M conv=fsync status=none &
    writers="$writers $!"
done
for pid in $writers; do wait "$pid" || fail "a write has failed"; done
tc -n "$net_tag.c" qdisc del dev eth0 root
for i in 1 2 3 4; do cmp data kv/d/$i || fail "file $i is wrong"; done

say "the network fails during a read"
limit_path "n$node" "$(net_address c)"
# One file takes four seconds, which a busy machine can miss. The rest is read without the limit.
cmp data guest/1 && cmp data guest/2 && cmp data guest/3 && cmp data guest/4 && : >was-read &
kill_at_end $!
is_sending() { $(ns_exec "n$node") ss -Htn dst "$(net_address c)" | awk '$3 > 50000 { found = 1 } END { exit !found }'; }
has_given_up() { ! is_sending; }
wait_for 30 is_sending || skip "the read was not seen"
for i in 1 2 3; do drop_way c "n$i"; done
wait_for 60 has_given_up || fail "the node keeps the connection"
tc -n "$net_tag.n$node" qdisc del dev eth0 root
net_heal
wait_for 60 [ -e was-read ] || fail "the read does not end"
