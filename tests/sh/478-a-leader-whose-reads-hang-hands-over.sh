#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# The reads of the leader's disk hang while nobody writes. Another node takes over and serves the file, and health
# names the disk until it answers again.
groups=0
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/slow_disk.sh"
need_fuse
cluster_start 3
await_level cluster
cluster_mount a || fail "mount"
head -c 20M /dev/urandom >file && cp file a/file || fail "write"
cluster_mount b || fail "mount"
lead=$(leader)
stuck=disk/stuck-$(node_pid "$lead")

: >"$stuck"
cmp file b/file || fail "read"
[ "$(leader)" != "$lead" ] || fail "n$lead still leads"
is_named() { ctl health | grep -q "^n$lead: its disk has not answered a read"; }
wait_for 30 is_named || { ctl health; fail "health does not name the disk"; }

rm "$stuck"
wait_for 60 health || { ctl health; fail "the cluster is not well again"; }
