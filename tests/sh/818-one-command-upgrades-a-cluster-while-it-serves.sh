#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# `upgrade roll` takes a cluster from the last release, as meson installs it, to an archive, and back to the archive of
# that release. Machine 3 has two nodes, of which one is a learner. Machine 4 is a guest. What the roll refuses, it refuses
# before any change.
# shellcheck disable=SC2016,SC2154
. "$(dirname "$0")/lib.sh"
need_own_network
need_last_release
. "$top/tests/lib/roll.sh"
add_archive released
boot_machines 4

old=$shared/old
install -D -t "$old/bin" "$release_bin/fs/fuse/raftfs" &&
    install -D -t "$old/sbin" "$release_bin/raftfsd" "$release_bin/cluster/ctl/raftfsctl" &&
    install -D -t "$old/libexec/raftfs" "$release_bin/mr/raftfs-task" "$shared/released/libexec/raftfs/start-mount" &&
    mkdir "$old/lib" && cp -r "$shared/released/lib/systemd" "$old/lib" || fail "collect the release"
for k in 1 2 3 4; do
    on $k 'cp -r /run/work/old/* /usr/local && systemd-sysusers /run/work/released/lib/sysusers.d/raftfs.conf &&
        systemctl daemon-reload' >>setup.log 2>&1 || fail "install the release"
done
on 1 "raftfsctl init /srv/raftfs $three --ssh --mount /mnt/kv &&
    raftfsctl node add n4=10.0.0.3:7002 --learner --force --ssh &&
    raftfsctl cert add laptop --subtree / --ssh=host4 --mount /mnt/kv" >>setup.log 2>&1 || fail "make the cluster"
await_mounts 1 2 3 4
odd_name='"/mnt/it'\''s \$HOME; a\\b"'
on 3 "mkdir $odd_name && raftfs -o ro /srv/raftfs/client.conf $odd_name" || fail "mount under an odd name"
# While a replica moves from n3 to n4, their machine has two of its group's four voters, and a roll refuses to begin.
is_balanced() {
    on 1 raftfsctl balance --json | jq -e '.balance | .state == "idle" and all(.disks[]; .shards > 0)' >/dev/null
}
wait_for 180 is_balanced || fail "n4 gets no share of the data"
await_well

roll_ctl=/run/work/first/sbin/raftfsctl
refuses() { # TEXT OPTION...
    reason=$1 && shift
    roll_fails "$reason" 1 "$@"
    roll_said "Nothing was changed."
}
altered() { # KEY=VALUE: prints the option for an archive that claims this, and has nothing else
    mkdir -p altered && sed "s/^${1%=*}=.*/$1/" "$shared/first/build-info" >altered/build-info &&
        tar -czf "$shared/altered.tar.gz" altered && echo --install=/run/work/altered.tar.gz
}

say "wrong usage"
expect_fail raftfsctl upgrade roll -- "expected --ssh"
expect_fail raftfsctl upgrade roll --ssh=host2 -- "expected --ssh"
expect_fail raftfsctl upgrade hold --ssh -- "is for upgrade roll"
roll_fails "give --install=ARCHIVE" 1
roll_fails "are both for" 1 $first --install=/run/work/next.tar.gz

say "it refuses a client's key, and an archive that does not fit"
refuses "only an administrator" $first -c /srv/raftfs/client.conf
refuses "needs an archive for $(uname -m)" "$(altered arch=vax)"

say "it refuses a package, and a machine that the installer refuses"
on 3 'touch /usr/sbin/raftfsd /usr/bin/raftfs'
refuses "10.0.0.3: raftfs is installed as a package" $first
on 3 'rm /usr/sbin/raftfsd /usr/bin/raftfs && mv /usr/bin/fusermount3 /root'
refuses fuse3 $first
on 3 'mv /root/fusermount3 /usr/bin'

say "it refuses a node that is down, or that was started by hand"
on 3 systemctl stop raftfsd@n4
refuses "the cluster is not well" $first
on 3 systemd-run -q --service-type=notify -u by-hand raftfsd -c /srv/raftfs/n4.conf && await_well
refuses "n4 is not run by its unit" $first
on 3 'systemctl stop by-hand && systemctl start raftfsd@n4' && await_well

say "it refuses a cluster that cannot spare a node"
on 4 'raftfsctl init /root/one --nodes 1 && systemd-run -u one raftfsd -c /root/one/n1.conf &&
    raftfsctl -c /root/one/admin.conf health --wait' >>setup.log 2>&1 || fail "make a cluster of one node"
roll_fails "group 0 cannot spare a node" 4 $first -c /root/one/admin.conf
on 4 systemctl stop one

say "the refusals have left nothing behind"
for k in 1 2 3; do same "$(on $k 'find /usr/local -name "*raftfs-in*"')" "" "new files on machine $k"; done
level() { on 1 raftfsctl upgrade --json | jq -c '[.level, .level_held]'; }
same "$(level)" "[$its_level,false]" "the level"

say "only --install replaces the programs of meson"
on 1 /run/work/first/install --replace >>setup.log || fail "install"
roll_ctl=raftfsctl
refuses "add --install to replace it"

say "a mount, a guest and a job see no error during the rolls"
on 2 'mkdir /mnt/private && raftfs -o data=/root/private /mnt/private' || fail "mount a private store"
start_writer 2
start_writer 4
on 1 'seq 100 >/mnt/kv/in && cat >/mnt/kv/jobs/slow.job' <<'END' || fail "submit a job"
input: /in
map: until [ -e /run/work/go ]; do sleep 1; done; cat # this is no wait
END
roll 1 --ssh=ann@ --install "$(altered arch=vax)" || fail "the roll"
touch "$shared/go"
same "$(on 1 'timeout 120 cat /mnt/kv/jobs/slow/wait >&2 && cat /mnt/kv/jobs/slow/out/part-* | wc -l')" 100 "lines of the job"

say "it has restarted all nodes and their machines' mounts, but no private store"
! grep /mnt/private roll.log && on 2 umount /mnt/private || fail "the private store"
wait_for 60 on 2 '[ $(pgrep -cx "raftfsd|raftfs-server") = 2 ]' || fail "the private store does not end"
all_run first 1 2 3
same "$(drained)" "[]" "drained nodes"

say "it names the remaining client, and leaves the level held"
same "$(grep -e --restart roll.log)" "    raftfs --restart '/mnt/kv'    # on host4" "the remaining clients"
same "$(level)" "[$its_level,true]" "the level"
on 4 "/run/work/first/install --replace && $(grep -e --restart roll.log)" >>setup.log || fail "upgrade the guest"

say "while the level is held, it does not begin if a guest keeps a file locked"
on 4 'mkfifo /run/unlock && flock /mnt/kv/lock cat /run/unlock' &
is_reported() { on 1 raftfsctl status --json | grep -q guests_locking; }
wait_for 60 is_reported || fail "no node reports the lock"
roll_fails "keeps a file locked" 1 "$next"
roll_said "Nothing was changed."
on 4 ': >/run/unlock' && wait $! || fail "unlock"
is_forgotten() { ! is_reported; }
wait_for 60 is_forgotten || fail "a node still reports the lock"

say "the archive of the release takes the cluster back, and its raftfsctl takes it forward again"
roll 1 --install=/run/work/released.tar.gz || fail "the roll back"
all_run released 1 2 3
same "$(level)" "[$its_level,true]" "the level"
roll 1 $first || fail "the roll of the release"
all_run first 1 2 3
on 1 raftfsctl upgrade finish || fail "finish"
same "$(level)" "[$((its_level + 1)),false]" "the level"
verify_writer 2 3
verify_writer 4 1

say "a repetition restarts nothing"
await_well
before=$(processes 1 2 3)
roll 1 || fail "the repetition"
same "$(processes 1 2 3)" "$before" "the processes"
