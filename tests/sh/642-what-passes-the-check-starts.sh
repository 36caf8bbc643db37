#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/raftfsd
# raftfsd --check refuses the lines and files that a start would refuse, also beside the running node.
. "$(dirname "$0")/lib.sh"
groups=0
cluster_start 1
check_with() { { cat cluster/n1.conf && echo "$1"; } >new.conf && raftfsd --check -c new.conf; }

for line in "http 127.0.0.1:$(free_port)" 'job-user nobody' 'store-cache 1G' 'snapshot-rate 100M'; do
    check_with "$line" || fail "$line is refused"
done
for address in 7080 :7080 http://127.0.0.1:7080; do expect_fail check_with "http $address" -- "http"; done
expect_fail check_with "$(sed -n 's/^listen/http/p' cluster/n1.conf)" -- "uses this address already"
expect_fail check_with "listen unix:$T/absent/socket" -- "No such file"
expect_fail check_with 'store-cache 2M' -- "a size from 8M"
warns() { check_with "$1" 2>said && grep "warning: .*new.conf:[0-9]*: $1 $2" said; }
warns 'store-cache 1M' '.*automatic' || fail "no warning of store-cache 1M"
warns 'store-cache 512K' 'means 512G' || fail "no warning of store-cache 512K"
warns 'scrub-rate 2K' 'means 2G' || fail "no warning of scrub-rate 2K"
check_with 'store-cache 2K' 2>said && [ ! -s said ] || fail "store-cache 2K is not accepted silently"

[ "$(id -u)" = 0 ] || exit 0
expect_fail check_with 'job-user nobdy' -- "no such user"
if unshare -n ip link set lo up; then
    sed 's/^listen 127.0.0.1/listen 10.0.0.1/' cluster/n1.conf >new.conf
    expect_fail unshare -n sh -c "ip link set lo up && raftfsd --check -c new.conf" -- "no such address"
fi

say "files that a start as root has left"
node_end 1
programs_for_all programs
chmod 755 "$T" && chown -R 1500:1500 cluster && install -m 0 /dev/null cluster/n1/groups/0/nohup.out || fail "prepare"
check_as_owner() { setpriv --reuid 1500 --regid 1500 --clear-groups programs/raftfsd --check -c cluster/n1.conf; }
check_as_owner || fail "the node's own files are refused"
for file in cluster/n1/lock cluster/n1/mr cluster/n1/groups/0 cluster/n1/groups/0/MANIFEST-* cluster/n1/wal/*.seg; do
    chown 0 "$file" || fail "chown"
    expect_fail check_as_owner -- "$file"
    raftfsd --check -c cluster/n1.conf 2>said && grep "warning: .*$file belongs to uid 0" said || fail "root is not warned"
    chown 1500 "$file"
done
