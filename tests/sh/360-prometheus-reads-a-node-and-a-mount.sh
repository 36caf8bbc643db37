#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/http fs/fuse
# The metrics of a node and of a mount keep to Prometheus' format and rules; the manual names all of them, and the
# dashboard and the alert rules only what there is.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v curl >/dev/null || skip "no curl"

# What `promtool check metrics` looks at, and that a histogram adds up.
check() { # FILE
    awk '
        function bad(text) { print FILENAME ":" NR ": " text ": " $0; failed = 1 }
        $2 == "HELP" { if ($3 in help) bad("told twice"); help[$3] = NF > 3; next }
        $2 == "TYPE" {
            name = $3
            type = $4
            if (!help[name]) bad("no help")
            if (name !~ /^[a-z][a-z0-9_]*$/) bad("the name")
            if ((type == "counter") != (name ~ /_total$/)) bad("the ending _total is for counters")
            next
        }
        {
            metric = $1
            sub(/{.*/, "", metric)
            if (type == "histogram") sub(/_(bucket|sum|count)$/, "", metric)
            if (metric != name) bad("it is not of " name)
            if ($NF !~ /^[0-9.e+-]+$/) bad("the value")
            samples++
        }
        $1 ~ /_bucket{/ {
            if ($NF + 0 < last) bad("a bucket has less than the one before")
            last = $NF + 0
        }
        $1 ~ /le="[+]Inf"/ { all = $NF; last = 0 }
        type == "histogram" && $1 ~ /_count/ && $NF != all { bad("not as many as in +Inf") }
        END { exit failed || !samples }' "$1" || fail "the metrics in $1"
}
# Their names, without what a histogram adds.
names() { sed -n 's/^# TYPE \(raftfs_[^ ]*\) .*/\1/p' "$@" | sort -u; }

raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port)" >init.log || fail "raftfsctl init"
port=$(free_port 2)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 1
cluster_mount kv -o "http=127.0.0.1:$((port + 1))" || fail "mount"
echo text >kv/file && cat kv/file >/dev/null || fail "use the mount"

say "a node"
page() { curl -sf "http://127.0.0.1:$1/metrics" >"$2"; }
node_tells() { page "$port" node && grep -q '^raftfs_group_leads{group="0"} 1$' node; }
wait_for 10 node_tells || fail "the node does not say that it leads"
check node
grep -q '^raftfs_request_duration_seconds_count{operation="write"} [1-9]' node || fail "no write was timed"

say "a mount"
page $((port + 1)) mount || fail "the mount does not answer"
check mount
grep -q '^raftfs_operation_duration_seconds_count{operation="create"} 1$' mount || fail "the file is not counted"
grep -q '^raftfs_written_bytes_total 5$' mount || fail "its bytes are not counted"

say "the manual and the dashboard have their names"
names node mount | grep -v '^raftfs_writeback_' >served
# Test 385 checks those of a mount with -o writeback.
grep -o '^\.It Li raftfs_[a-z0-9_]*' "$top/man/raftfs-metrics.7" | cut -d ' ' -f 3 | grep -v '^raftfs_writeback_' | sort -u |
    diff served - ||
    fail "the manual (>) does not name what is served (<)"
cat "$top/cluster/install/grafana.json" "$top/cluster/install/alerts.yml" | grep -o 'raftfs_[a-z0-9_]*' |
    sed 's/_\(bucket\|sum\|count\)$//' | sort -u >used
same "$(comm -13 served used)" "" "what the dashboard and the alerts use and nobody serves"

say "an address that others reach is refused without certificates"
mkdir private
expect_fail raftfs -o "data=$T/store,http=0.0.0.0:$port" private -- "needs the certificates"
