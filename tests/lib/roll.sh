# SPDX-License-Identifier: Apache-2.0
# roll.sh - for tests of `upgrade roll`. Sourced after sh/lib.sh; it includes systemd_machines.sh.
#
# The machines see two builds, `first` and `next`, as /run/work/NAME.tar.gz, and unpacked in /run/work/NAME.
#
#   add_archive released        they see a third build, the last release
#   start_cluster N [NAME]      boots N machines with `first`, or that build. 1 to 3 have a node and /mnt/kv; 4 has an administrator's key
#   roll_until K STEP OPTION    starts a roll, and holds it before that step, for kill_roll or continue_to_failure
#   roll K [OPTION...]          runs it on machine K, with its output in roll.log
#   roll_fails TEXT K [OPTION...]
#   start_writer K              writes files in /mnt/kv until verify_writer, and keeps one open all the time
#   verify_writer K READER      ends it, and compares its files with what machine READER sees in /mnt/kv

# shellcheck shell=sh disable=SC2154,SC2016,SC2034 # sh/lib.sh sets variables; the machines expand the commands
. "$top/tests/lib/systemd_machines.sh"
add_archive() { # LABEL
    archive=$(sh "$top/tests/lib/archive.sh" "$bin" "$1") || exit
    mkdir "$shared/$1" && cp "$archive" "$shared/$1.tar.gz" &&
        tar -xzf "$archive" --strip-components 1 -C "$shared/$1" || fail "unpack $archive"
}
add_archive first
add_archive next

build_of() { sed -n 's/^build=//p' "$shared/$1/build-info"; }
roll() (k=$1 && shift && on "$k" "${roll_ctl:-raftfsctl} upgrade roll --ssh $*" >roll.log 2>&1)
roll_said() { grep -qF -- "$1" roll.log || fail "the roll does not say: $1"; }
roll_fails() {
    text=$1 && shift
    ! roll "$@" || fail "the roll succeeds instead of saying: $text"
    roll_said "$text"
}
await_well() { on 1 raftfsctl health --wait=3m >health.log 2>&1 || fail "the cluster is not well"; }
drained() { on 1 raftfsctl status --json | jq -c '.groups[0].drained_ids'; }
processes() { for k; do on "$k" 'pgrep -x "raftfsd|raftfs-server"'; done; } # K...
all_run() { # NAME K...: their nodes and serving processes
    build=$(build_of "$1") && shift
    for k; do
        on "$k" "pids=\$(pgrep -u root -x 'raftfsd|raftfs-server') &&
            for p in \$pids; do grep -qF /$build/ /proc/\$p/maps || exit; done" || fail "machine $k does not run $build"
    done
}

cat >"$shared/writer" <<'END'
set -e
mkdir "$1" /root/written
exec 3>"$1/open" 4>/root/written/open
n=0
until [ -e /run/stop ]; do
    n=$((n + 1))
    head -c 20000 /dev/urandom >/root/written/$n
    dd if=/root/written/$n of="$1/$n" bs=20000 conv=fsync status=none
    echo $n >&3
    echo $n >&4
    sleep 0.2
done
sync "$1/open"
END
start_writer() {
    on "$1" "sh /run/work/writer /mnt/kv/from$1" >"writer$1.log" 2>&1 &
    echo $! >"writer$1.pid"
    wait_for 60 on "$1" test -s /root/written/open || fail "the writer on machine $1 does not begin"
}
verify_writer() {
    on "$1" touch /run/stop
    wait "$(cat "writer$1.pid")" || fail "the writer on machine $1 has seen an error"
    same "$(on "$2" "cd /mnt/kv/from$1 && cksum * | cksum")" "$(on "$1" 'cd /root/written && cksum * | cksum')" "the files"
}

first=--install=/run/work/first.tar.gz next=--install=/run/work/next.tar.gz
await_mounts() { for k; do wait_for 120 on "$k" findmnt -t fuse.raftfs /mnt/kv || fail "machine $k does not mount"; done; }
init_cluster() {
    on 1 "raftfsctl init /srv/raftfs $three --ssh --mount /mnt/kv" >>setup.log 2>&1 || fail "make the cluster"
    await_mounts 1 2 3
}
start_cluster() {
    boot_machines "$1"
    for k in $machines; do on "$k" "/run/work/${2:-first}/install" >>setup.log || fail "install"; done
    init_cluster
    [ "$1" = 3 ] || on 1 raftfsctl cert add ops --admin --ssh=host4 >>setup.log 2>&1 || fail "add an administrator"
}
set_unit() { # K SETTING, for its nodes
    printf '[Service]\n%s\n' "$2" |
        on "$1" 'install -Dm644 /dev/stdin /run/systemd/system/raftfsd@.service.d/test.conf && systemctl daemon-reload' ||
        fail "change the unit on machine $1"
}
break_next_on() { set_unit "$1" "ExecStartPre=/bin/sh -c '! cmp /usr/local/sbin/raftfsd /run/work/next/sbin/raftfsd'"; }

# An ssh that holds back a script that matches $STEP, for as long as /run/paused exists. That file has the roll's processes.
cat >"$shared/pausing-ssh" <<'END'
read -r script
case $script in *$STEP*)
    echo $PPID $$ >/run/paused
    while [ -e /run/paused ]; do sleep 0.1; done # this is no wait
esac
{ printf '%s\n' "$script" && cat; } | ssh -oConnectTimeout=20 "$@"
END
roll_until() { # K STEP OPTION; sets $paused
    on "$1" "rm -f /run/paused"
    on "$1" "STEP='$2' RAFTFS_SSH='sh /run/work/pausing-ssh' raftfsctl upgrade roll --ssh $3" >"paused$1.log" 2>&1 &
    paused=$!
    wait_for 300 on "$1" test -s /run/paused || fail "the roll does not reach $2"
}
roll_until_restart_of() { roll_until "$1" "raftfsd@$2*--no-block restart" "$3"; }
kill_roll() { on "$1" 'kill -KILL $(cat /run/paused)' && ! wait $paused || fail "kill the roll"; }
continue_to_failure() { # K PID
    on "$1" rm /run/paused
    ! wait "$2" || fail "the roll on machine $1 succeeds"
    cp "paused$1.log" roll.log
}
