#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# A broken or silent connection ends the command, and repeating it finishes the installation.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/bare_machines.sh"
bare_machines 2
one_node
add='cert add web1 --ssh=host2'

# Makes a program of machine 2 create /run/stalled and hang.
stall() {
    printf '#!/bin/sh\ntouch /run/stalled\nexec tail -f /dev/null\n' |
        on 2 "mv /usr/bin/$1 /usr/bin/$1.real && install /dev/stdin /usr/bin/$1" || fail "replace $1"
}
die_in() { # PROGRAM
    stall "$1"
    on 1 "RAFTFS_SSH='ssh -oServerAliveInterval=4'" raftfsctl $add >ctl.log 2>&1 &
    adding=$!
    wait_for 120 on 2 test -e /run/stalled || fail "$1 is not run"
    on 2 mv "/usr/bin/$1.real" "/usr/bin/$1"
    power_off 2
    ! wait $adding || fail "it succeeds without the machine"
    said "the connection was lost"
    power_on 2
}

say "a transfer that ends early leaves nothing"
echo 'head -c 1000000 | ssh "$@"' >"$shared/cut"
expect_fail on 1 'RAFTFS_SSH="sh /run/work/cut"' raftfsctl $add -- "damaged on its way"
is_bare 2

say "the machine dies while it unpacks"
die_in tar
on 2 test ! -e /usr/local/sbin/raftfs-install || fail "something is installed"

say "the machine dies while it installs"
die_in systemd-sysusers
same "$(on 2 raftfs-install --status)" partial "the installation"

say "the same command finishes"
ctl $add
is_installed 2

say "ssh gets only the timeouts that the user has not set, although BatchMode gives one a default"
printf '#!/bin/sh\ncase $* in *join) /usr/bin/ssh -G "$@" >/root/settings ;; esac\nexec /usr/bin/ssh "$@"\n' >"$shared/ssh" &&
    chmod +x "$shared/ssh"
timeouts() {
    on 1 "RAFTFS_SSH='/run/work/ssh -oBatchMode=yes'" raftfsctl $add >ctl.log 2>&1 || fail "cert add"
    on 1 grep -e ^connecttimeout -e ^serveraliveinterval /root/settings | sort | xargs
}
on 1 sed -i -e /ConnectTimeout/d -e /ServerAlive/d /etc/ssh/ssh_config
same "$(timeouts)" "connecttimeout 60 serveraliveinterval 15" "the defaults"
printf '%s\n' 'Host host2' 'ConnectTimeout 77' 'ServerAliveInterval 88' | on 1 'cat >>/etc/ssh/ssh_config'
same "$(timeouts)" "connecttimeout 77 serveraliveinterval 88" "the user's settings"
