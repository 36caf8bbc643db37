#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# A firewall may limit logins, so the calls of ssh share a master. Nothing of it outlives the command.
# shellcheck disable=SC2016 # other shells expand these
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
on_machines 3
raftfsctl init /srv/raftfs --nodes 1 >init.log || fail "init"
add='raftfsctl cert add web1 --ssh=host2'
logins() { on "$1" 'grep -c ^Accepted /var/log/sshd; : >/var/log/sshd'; } # since the last call
directories() { find /run /tmp -maxdepth 1 -name 'raftfs-ssh.*'; }
leftovers() { directories && pgrep -a -x ssh; }
is_tidy() { [ -z "$(leftovers)" ]; }
await_tidy() { wait_for 30 is_tidy || fail "$1 leaves: $(leftovers)"; }

# Starts the command, and holds it between its two calls of ssh, or within the second, until /run/held is removed there.
mkdir bin && cat >bin/ssh <<'END' && chmod +x bin/ssh
#!/bin/sh
hold='touch /run/held; while [ -e /run/held ]; do sleep 0.1; done' # this is no wait
case $HOLD:$* in
between:*' join') sh /run/work/tests/lib/stand-ins/ssh n2 "$hold" </dev/null ;;
within:*' join') set -- "$@" "; $hold" ;;
esac
exec /usr/bin/ssh "$@"
END
start_held() { # between|within
    HOLD=$1 RAFTFS_SSH=$T/bin/ssh setsid $add >add.log 2>&1 &
    adding=$!
    wait_for 60 on 2 test -e /run/held || fail "the command is not held"
}
release() { on 2 rm /run/held || fail "release"; }

say "one login, whatever TMPDIR is, and nothing keeps a pipe open"
mkdir "$(printf '%%d %0200d' 0)"
TMPDIR=$(echo "$T"/%d*) $add 2>&1 | cat >add.log
grep -q 'host2: joined' add.log || fail "cert add"
same "$(logins 2)" 1 "logins"
same "$(directories)" "" "what is left"
await_tidy "the command" # a master answers before it ends

say "the socket is private, and a signal or a kill leaves nothing"
for signal in TERM KILL; do
    start_held within
    same "$(stat -c %a /run/raftfs-ssh.*)" 700 "the mode of the directory"
    if [ $signal = TERM ]; then kill -TERM -$adding; else kill -KILL $adding; fi
    await_tidy SIG$signal
    release
done

say "a connection that has ended unnoticed, as by a reboot, is made again"
logins 2 >/dev/null
start_held between
server=$(on 2 ss -Htnp state established sport = 22 | sed 's/.*pid=\([0-9]*\).*/\1/')
on 2 "ip route add blackhole 10.0.0.1 && kill -KILL $server && ip route del blackhole 10.0.0.1" || fail "end the session"
release
wait $adding || fail "cert add"
same "$(logins 2)" 2 "logins"
await_tidy "a second master"

say "a jump host has one login, too"
RAFTFS_SSH='ssh -J host3' $add 2>&1 | cat >add.log
grep -q 'host2: joined' add.log || fail "cert add"
same "$(logins 2) $(logins 3)" "1 1" "logins"
await_tidy "a jump host"
expect_fail env RAFTFS_SSH='ssh -J host3:23' $add -- "errors of its proxy"

say "the user's own settings are kept"
RAFTFS_SSH='ssh -S none' $add >add.log 2>&1 || fail "cert add"
same "$(logins 2)" 2 "logins without a master"
printf '%s\n' 'ControlMaster auto' 'ControlPath /run/own' 'ControlPersist 1h' >>/etc/ssh/ssh_config
$add >add.log 2>&1 && ssh -O exit host2 || fail "the user's master was not used, or was ended"
