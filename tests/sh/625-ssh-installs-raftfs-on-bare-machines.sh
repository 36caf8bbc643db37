#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# init, node add and cert add bring the archive to machines that have only sshd, systemd and fuse3.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/bare_machines.sh"
bare_machines 4

say "init installs nowhere if one machine does not fit"
expect_fail on 1 raftfsctl init /srv/raftfs --ssh $three,/disk/a -- "mount the disk there first"
is_bare 2
is_bare 3

say "init says what it installs, through a sudo that does not search /usr/local"
init='init /srv/raftfs --ssh=ann@ --mount /mnt/kv --node n1=10.0.0.1:7001 --node n2=10.0.0.2:7001'
ctl $init
said "ann@10.0.0.2: will install raftfs $build in /usr/local"
! grep 'not found' ctl.log || fail "an error precedes the installation"
is_installed 2
wait_for 90 on 2 test -d /mnt/kv/jobs && on 2 'echo hello >/mnt/kv/file' || fail "write on machine 2"

say "a repetition installs nothing"
ctl $init
! grep -e install -e 'not found' ctl.log || fail "it does not find the installation"

say "node add takes an archive whose name is not a plain word"
cp "$shared/raftfs.tar.gz" "$shared/ann's copy: \$HOME.tgz"
ctl node add n3=10.0.0.3:7001 --ssh '--install="$(ls /run/work/ann*)"'
is_installed 3

say "cert add ignores what a login prints"
on 4 'cat >/etc/chatty && chmod 755 /etc/chatty && sed -i "/^ann:/s|[^:]*\$|/etc/chatty|" /etc/passwd' <<'END' || fail "chsh"
#!/bin/sh
printf 'Welcome.\nYou have no mail.'
trap 'echo Goodbye.' EXIT
bash "$@"
END
ctl cert add web1 --ssh=ann@host4 --mount "'/mnt/my files'"
said Welcome
is_installed 4
same "$(on 4 'cat /mnt/my*/file')" hello "the file on the client"
