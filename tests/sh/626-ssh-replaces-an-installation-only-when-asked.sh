#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# --ssh uses the raftfs that a machine has. --install replaces it, unless it is a package.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/bare_machines.sh"
bare_machines 2
one_node
add='cert add web1 --ssh=host2'
put_old_program() { printf '#!/bin/sh\nexit 2\n' | on 2 "install -D /dev/stdin $1" || fail "make $1"; }
allow_ann() { on 2 "sed -i '/^ann/c ann ALL=NOPASSWD: $1 join, $1 join --check' /etc/sudoers" || fail "edit sudoers"; }

say "nothing is installed beside a package"
put_old_program /usr/sbin/raftfsd
put_old_program /usr/sbin/raftfsctl
for option in '' --install; do expect_fail on 1 raftfsctl $add $option -- "this version of the package"; done
is_bare 2
on 2 rm /usr/sbin/raftfsd /usr/sbin/raftfsctl

say "a user who may only join is told to install raftfs"
allow_ann /usr/local/sbin/raftfsctl
expect_fail on 1 raftfsctl cert add web1 --ssh=ann@host2 -- "install this version of raftfs there"
is_bare 2

say "other programs are replaced only by --install"
put_old_program /usr/local/sbin/raftfsctl
expect_fail on 1 raftfsctl $add -- "add --install to replace it"
next=$(sh "$top/tests/lib/archive.sh" "$bin" next) && cp "$next" "$shared/next.tar.gz" || fail "make another build"
ctl $add --install=/run/work/next.tar.gz
said "replacing the programs there"

say "so is another build"
other=$(on 2 raftfs-install --status)
ctl $add
same "$(on 2 raftfs-install --status)" "$other" "the installation"
ctl $add --install
said "replacing ${other#archive }"
is_installed 2

say "the same build is not sent again"
ctl $add --install
! grep install ctl.log || fail "it is installed again"

say "sudoers may allow only join, by its full path"
ctl cert add web1 --ssh=ann@host2

say "where sudo finds raftfsctl, it is asked for nothing else"
on 2 "sed -i '/secure_path/s|/sbin:|/usr/local/sbin:&|' /etc/sudoers"
ctl cert add web1 --ssh=ann@host2
! grep sudo ctl.log || fail "sudo has refused a command"
