#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man
# tests/manual.sh changes nothing outside its namespaces, runs nothing without them, and notices a wrong example.
. "$(dirname "$0")/lib.sh"
export RAFTFS_BIN="$bin"

# Runs a page whose only example is standard input, after the comments given.
example() { # COMMENT...
    {
        printf '.\\" examples: no cluster\n.Sh EXAMPLES\n'
        for comment; do printf '.\\" %s\n' "$comment"; done
        printf '.Bd -literal\n%s\n.Ed\n' "$(cat)"
    } >page.7
    sh "$top/tests/manual.sh" page.7 >out 2>&1
}
fails_with() { # TEXT COMMENT...
    text=$1
    shift
    ! example "$@" && grep -qF -- "$text" out || fail "no failure with '$text': $(cat page.7 out)"
}

say "files, processes and the network are the machines' own"
name=${T##*/} dirs='/etc /usr/bin /srv /var/lib /mnt /run /root'
example <<END
\$ test ! -e $T/page.7
\$ test "\$(readlink /proc/self/ns/pid)" != "$(readlink /proc/self/ns/pid)"
\$ for dir in $dirs; do touch \$dir/$name; done
\$ ssh 10.0.0.2 'hostname; ls $dirs | grep -c $name; ip -o -4 route'
host2
0
10.0.0.0/24 dev eth0 proto kernel scope link src 10.0.0.2
\$ scp /srv/$name n3:/mnt/ && ssh host3 ls /mnt
$name
\$ tail -f /srv/$name &
END
case $? in
0) ;;
77) skip "$(sed -n 's/^skipped: //p' out)" ;;
*) fail "$(cat out)" ;;
esac
for dir in $dirs; do [ ! -e "$dir/$name" ] || fail "$dir/$name exists"; done
! pgrep -f "/srv/$name" || fail "a process is left"

say "nothing runs without the namespaces"
echo "touch $T/ran" >script
expect_fail sh "$top/tests/lib/run_examples.sh" "$T/script" -- "nothing was run"
# shellcheck disable=SC2016 # the inner shell expands it
unshare --mount --net sh -c 'sh "$1" --inside "$(readlink /proc/self/ns/*)" "$2" "$3" 1 touch "$3/ran"' \
    sh "$top/tests/lib/machines.sh" "$bin" "$T" 2>out
grep -q "nothing was run" out && [ ! -e ran ] || fail "it ran: $(cat out)"

say "wrong examples fail"
echo '$ false && true' | fails_with "page.7:4: exit status 1"
echo '$ false; true' | fails_with "page.7:4: exit status 1"
echo '$ true' | fails_with "marked as failing" fails
printf '$ echo took 12 s\ntook 3 s\n' | fails_with "the page shows other output"
printf '$ echo took 12 h\ntook 3 s\n' | fails_with "the page shows other output" "numbers vary"
echo 'raftfs /mnt' | fails_with 'or is marked "not run'
echo '$ for i in 1 2; do' | fails_with "incomplete"

say "so does a node whose files were not copied"
fails_with "n2.conf" <<END
\$ raftfsctl init /srv/raftfs --node n1=10.0.0.1:7001 --node n2=10.0.0.2:7001 >/dev/null
\$ ssh 10.0.0.2 systemctl start raftfsd@n2
END
