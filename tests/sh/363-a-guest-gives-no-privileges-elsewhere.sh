#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# Root on a guest makes nothing that gives privileges on another mount, and loses what is moved out of its directory.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to be root on the guest"
cluster_start 1
cluster_mount "$T/kv" || fail "mount"
mkdir kv/drop kv/private
ctl cert add guest --subtree /drop >/dev/null && guest_mount guest || fail "mount a guest"

say "no setuid program, device or trusted attribute"
echo program >guest/program
expect_fail chmod 4755 guest/program -- "not permitted"
expect_fail chmod 2755 guest/program -- "not permitted"
expect_fail mknod guest/null c 1 3 -- "not permitted"
expect_fail setfattr -n trusted.overlay.opaque -v y guest/program -- "not permitted"

say "a setuid program of somebody else gets no other name, and writing takes the bit away"
chmod 4755 kv/drop/program
expect_fail ln guest/program guest/kept -- "not permitted"
expect_fail mv guest/program guest/moved -- "not permitted"
echo changed >>guest/program || fail "append"
same "$(stat -c %a kv/drop/program)" 755 "its mode"

say "unless the certificate says so"
expect_fail raftfsctl -c "$T/cluster/admin.conf" cert add client2 --privileged -- "for a guest"
ctl cert add builder --subtree /drop --privileged >/dev/null && guest_mount builder || fail "mount a privileged guest"
ctl cert list | grep -q '^builder .*/drop, privileged$' || fail "cert list: $(ctl cert list)"
chmod 4755 builder/program && mknod builder/null c 1 3 || fail "chmod, mknod"
same "$(stat -c %a kv/drop/program)" 4755 "its mode"

say "an open file goes on after a rename inside, and not after one that leads out"
exec 3>>guest/log
mkdir kv/drop/old && mv kv/drop/log kv/drop/old/log.1 && echo inside >&3 || fail "write after a rename inside"
mv kv/drop/old/log.1 kv/private/log
echo outside | expect_fail sh -c 'cat >&3' -- "Input/output error" || exit 1
exec 3>&-
same "$(cat kv/private/log)" inside "the file"

say "nor does a working directory"
cd guest/old && mv "$T/kv/drop/old" "$T/kv/private" && echo secret >"$T/kv/private/old/secret" || fail "move it out"
expect_fail cat secret -- "Stale file handle"
expect_fail touch new -- "Stale file handle"
