#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# bundle and join by hand, with blanks and quotes in the paths. No node runs.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/ssh_machines.sh"
command -v strace >/dev/null || skip "no strace"
on_machines 3
dir="/srv/it's \"a\" \$dir"
export RAFTFS_CONF="$dir/admin.conf"
raftfsctl init "$dir" $three >init.log && raftfsctl bundle n2 --mount '/mnt/a b/' >n2 || fail "bundle"
state() { on 2 'find /srv /mnt /etc/fstab* -printf "%p %m\n" -type f -exec cksum {} + | sort'; }
reset() { on 2 'chattr -f -i /mnt/*; rm -rf /srv/it* /mnt/* && printf "# mine\n/dev/x  /data/\text4 defaults 0 2" >/etc/fstab' || fail "reset"; }
refuses() { # TEXT; the bundle is standard input
    before=$(state </dev/null)
    expect_fail on 2 raftfsctl join -- "$1"
    same "$(state)" "$before" "the machine after '$1'"
}
reset

say "what is refused changes nothing"
head -c -10 n2 | refuses "incomplete or damaged"
sed '2y/ab/ba/' n2 | refuses "incomplete or damaged"
sed '1s/1/2/' n2 | refuses "newer format"
echo hello | refuses "not a bundle"
raftfsctl bundle n3 | refuses "not an address of this machine"
raftfsctl bundle n2 --mount /data | refuses "has another line"
raftfsctl bundle n2 --mount /var | refuses "has files"
raftfsctl bundle n2 --mount /var/run/kv | refuses "symbolic link"
raftfsctl bundle n2 --mount "$dir" | refuses "overlaps"
expect_fail raftfsctl bundle n2 --mount mnt -- "absolute path"
expect_fail raftfsctl bundle n2 --mount "$(printf '/a\tb')" -- "control character"
expect_fail raftfsctl bundle n2 --with-ca -- "for an administrator"
expect_fail raftfsctl bundle ca -- "no node or client"
mkdir "$dir/n3/groups"
expect_fail raftfsctl bundle n3 -- "has data"
before=$(state)
on 2 raftfsctl join --check <n2 || fail "join --check"
same "$(state)" "$before" "the machine after --check"

say "outside the unit's directory, join prints the start command"
on 2 raftfsctl join --no-start <n2 && raftfsctl bundle n2 | ssh host2 raftfsctl join >join.log || fail "join"
sed -n 's/^ *setsid raftfsd\(.*\) 2>>.*/raftfsd --check\1/p' join.log | on 2 sh | grep ^ok || fail "the command"
same "$(on 2 head -n 2 /etc/fstab)" "$(printf '# mine\n/dev/x  /data/\text4 defaults 0 2')" "the other lines of fstab"
same "$(on 2 'findmnt --fstab -n -o SOURCE "/mnt/a b"')" "$dir/client.conf" "the new line"
whole=$(state)

say "a kill at any sync, and a repetition, give the same"
n=0 status=137
while [ $status = 137 ]; do
    n=$((n + 1))
    reset
    on 2 strace -e trace=fsync -e inject=fsync:signal=KILL:when=$n raftfsctl join --no-start <n2 >join.log 2>&1
    status=$?
    on 2 raftfsctl join --no-start <n2 >join.log 2>&1 || fail "join after a kill at sync $n"
    same "$(state)" "$whole" "the machine after a kill at sync $n"
done
[ $n -gt 10 ] || fail "only $n kills"

say "an edited file stays, and a missing data directory stays missing"
on 2 'cd /srv/it* && echo "log-level warn" >>n2.conf'
on 2 raftfsctl join --no-start <n2 | grep 'kept .*n2.conf' && on 2 'grep -q log-level /srv/it*/n2.conf' || fail "n2.conf"
on 2 'rm -r /srv/it*/n2'
refuses "is the disk mounted?" <n2
