#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# Mounts without a session are listed, and a guest finds nodes that its configuration file does not name.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/kv" || fail "mount"
mkdir kv/d && echo kept >kv/d/f
ctl cert add guest --subtree /d >/dev/null && ctl cert add reader --read-only >/dev/null || fail "cert add"
# It knows n1, has a wrong address of n2, and has never heard of n3.
sed -i -e '/^peer n\?3 /d' -e 's/^\(peer n\?2 \).*/\1127.0.0.1:'"$(free_port)"/ cluster/guest.conf
same "$(diff cluster/guest.conf cluster/client.conf | grep -c '^> peer')" 2 "peers that the guest does not know"
guest_mount guest -o log="$T/guest.log" && guest_mount reader || fail "mount"

say "session list shows a guest and a read-only mount"
listed() { ctl session list | grep -q "$1"; }
wait_for 20 listed "$T/guest  (guest of /d, served by n1)" || fail "no guest: $(ctl session list)"
wait_for 20 listed "$T/reader  (read-only)" || fail "no read-only mount: $(ctl session list)"
# The list leaves out the mounts of a node that takes two seconds to answer.
wait_for 20 grep -q "$T/guest  (guest" kv/.raftfs/sessions || fail "no guest in .raftfs/sessions"
in_json() { [ "$(ctl session list --json | jq -r '.[] | select(.kind == "guest") | .directory')" = /d ]; }
wait_for 20 in_json || fail "the guest in JSON: $(ctl session list --json)"
expect_fail raftfsctl -c "$T/cluster/admin.conf" session evict "$(uname -n):$T/guest" -- "cert revoke"
unmount "$T/reader" || fail "unmount"
unlisted() { ! listed "$1"; }
wait_for 20 unlisted "$T/reader" || fail "the read-only mount is still listed"

say "the guest goes on at a node with another address, and at one that was not in its file"
node_kill 1
same "$(timeout 30 cat guest/f)" kept "the file without n1"
node_start_and_meet 1
ctl node drain n1 >/dev/null && node_kill 2 || fail "drain n1, kill n2"
same "$(timeout 30 cat guest/f)" kept "the file without n2"
wait_for 20 listed "served by n3" || fail "it is not at n3: $(ctl session list)"
unmount "$T/guest" || fail "unmount"
wait_for 20 unlisted "$T/guest" || fail "the guest is still listed"
