# SPDX-License-Identifier: Apache-2.0
# lib.sh - the vocabulary of the shell tests: real daemons, real mounts, as a user would.
#
# Expects: RAFTFS_BIN, a build directory (default build/gcc of the checkout). Each test is one
# executable file that begins
#
#     . "$(dirname "$0")/lib.sh"
#
# and gets: a private directory $T (also the working directory), tools on PATH, and clean-up however
# it ends: what it mounted is unmounted, what it started is killed by pid, $T is removed (kept on
# failure when KEEP=1). Several tests may run on one machine: ports are chosen free, names are in $T.
# Under root it also gets a network of its own, and the lines before that one run twice.
# Exit 77 (skip REASON) = this machine lacks something.
#
# All random choices of a test follow from $RAFTFS_SEED. Unless it is given, it comes from RAFTFS_DRAW (tests/run.sh), or is new.
#
# RAFTFS_WRITEBACK=all adds `-o writeback` to each embedded_mount and cluster_mount that can have it;
# RAFTFS_WRITEBACK=first only to those on the test's first mount point.
# cluster_start sets job-access to $RAFTFS_JOB_ACCESS, if there is one.
#
# Verbs:
#   embedded_mount DIR [OPTIONS]    a private store under $T/store mounted on DIR
#   cluster_start N                 N raftfsd with TLS on loopback that have met; n1.. in $T/cluster;
#                                   with $groups groups besides group 0; if not set, as many as
#                                   raftfsctl init says: of N > 1 nodes N
#   nodes_start N                   the same of a cluster whose files are there already
#   node_start I | node_kill I [SIG] | node_end I
#   node_start_and_meet I           the same, and all others have met it
#   node_come I COMMAND...          runs the raftfsctl node command that makes node I, starts I meanwhile
#   cluster_mount DIR [OPTIONS]     that cluster on DIR; as a guest with all files if $RAFTFS_GUESTS has DIR's name
#   await_level DIR                 waits until the new cluster or private store in $T/DIR has its newest feature level
#   await_shards                    waits until the groups of a new cluster have all their shards; until then no
#                                   group can join or leave
#   guest_mount NAME [OPTIONS]      the same on the directory NAME, with the certificate of that name
#   unmount DIR
#   mount_pid DIR                   prints the process that was last started to mount DIR, by this name: the holder.
#                                   A signal to it ends the mount
#   server_pid DIR | server_of PID  prints its child that serves the mount: the one to stop, trace or measure. Releases
#                                   before 0.4.0 have only one process
#   expect_restart                  the test causes one restart of a serving process; any further one fails it
#   has_writeback DIR               did RAFTFS_WRITEBACK give DIR the option?
#   is_guest DIR                    did RAFTFS_GUESTS make DIR a guest?
#   majority_without LOG            prints two of three nodes, but not one that serves the guest with that log
#   programs_for_all DIR            copies raftfs there for every user: the build may be in the home of root
#   need_own_network                for a test that would use more than loopback
#   need_release COMMIT             builds it in $release_bin; sets $its_level, and $released and $present, two values for PATH
#   need_last_release               the same for the only release whose programs work with the present ones
#   releases_from LEVEL             prints those of that level or above, for their stored data; the short form has only the last
#   pretend_older PROGRAM COPY      copies a program of the last release. The copy says that it supports one level less
#   health                          raftfsctl health, but a slow disk does not count: a busy machine has one
#   says_well FILE                  the same for a report in a file: it has no other finding
#   leader                          prints the leading node's number (waits for one)
#   sessions                        prints how many the cluster has, and there is one (waits for a leader)
#   tmpfs_mount DIR SIZE            a small disk of its own (root only)
#   loop_mount DIR MIB TYPE         the same with an ext4, xfs or btrfs on a loop device, on which so much is free
#   disk_mount DIR MIB              one of these two, as $RAFTFS_FS says; by default a tmpfs
#   keep_going FILE [SECONDS]       the condition of a load's loop: true until FILE exists. Except in the long form it
#                                   pauses, or the load would take a processor for as long as the test waits
#   put_until_stop                  puts keys 9:k1, 9:k2 and so on until there is a file `stop`; the file
#                                   `acknowledged` lists the numbers that were acknowledged
#   kill_at_end PID...              kills them when the test ends, if they still run
#   wait_for SECONDS CONDITION...   polls a command until it succeeds
#   expect_fail WORDS... -- TEXT    the command fails and its stderr contains TEXT
#   expect_damage                   the test damages stores; otherwise it fails if a node has logged a bad page
#   same A B WHAT                   compares two strings
#   by_tier SHORT LONG              prints LONG in `run.sh --long` (RAFTFS_TIER=long), else SHORT
#   say TEXT                        what is being shown now

set -u
# Under root the script starts again in a network that has only loopback. $RAFTFS_NETWORK names that namespace. Other users
# would need a user namespace, in which fusermount3 loses its setuid bit.
unset http_proxy https_proxy ftp_proxy all_proxy HTTP_PROXY HTTPS_PROXY FTP_PROXY ALL_PROXY
has_own_network() { [ "${RAFTFS_NETWORK:-none}" = "$(readlink /proc/self/ns/net)" ]; }
[ "$(id -u)" != 0 ] || has_own_network || exec unshare --net sh -c \
    'ip link set lo up && RAFTFS_NETWORK=$(readlink /proc/self/ns/net) && export RAFTFS_NETWORK && exec sh "$@"' sh "$0" "$@"
umask 022
top=$(cd "$(dirname "$0")/../.." && pwd)
bin=$(realpath "${RAFTFS_BIN:-$top/build/gcc}")
# The tools are those of tests/packages. The python3 of a version manager may take seven times as long to start.
PATH=$bin/fs/fuse:$bin:$bin/cluster/ctl:/usr/bin:$PATH
export PATH
[ -x "$bin/fs/fuse/raftfs" ] || {
    echo "no raftfs in $bin: build first, or set RAFTFS_BIN" >&2
    exit 1
}
T=$(mktemp -d "${TMPDIR:-/tmp}/raftfs-test.XXXXXX")
chmod 755 "$T"
cd "$T" || exit 1
mounts=
tmpfs=
nodes=
to_kill= # PID:START_TIME ...
damages=
mount_logs="$T/store/raftfs.log" # besides $T/*.log
RAFTFS_SEED=${RAFTFS_SEED:-$((0x$(printf %.4s "${RAFTFS_DRAW:-$(od -An -N2 -tx2 /dev/urandom | tr -d ' ')}")))}
export RAFTFS_SEED
: "${groups=}"
namespaces= # of lib/namespaces.sh

say() { echo "-- $*"; }
by_tier() { if [ "${RAFTFS_TIER:-}" = long ]; then echo "$2"; else echo "$1"; fi; }
skip() {
    echo "skipped: $*"
    exit 77
}
fail() {
    echo "FAILED: $*"
    echo "FAILED: $*" >>"$T/.failed" # in $(...), a pipe or the background, exit ends only that subshell
    exit 1
}
need_fuse() {
    [ -w /dev/fuse ] || skip "no /dev/fuse to write to"
    command -v fusermount3 >/dev/null || skip "no fusermount3"
}
need_own_network() { has_own_network || skip "run as root, for a network of its own"; }
# Gives git settings of its own, whatever this user's are.
need_git() {
    command -v git >/dev/null || skip "no git"
    export HOME="$T" GIT_CONFIG_NOSYSTEM=1
    git config --global user.email t@example.org
    git config --global user.name t
}
need_release() {
    git -C "$top" cat-file -e "$1^{commit}" 2>/dev/null || skip "this clone has no commit $1: it is not whole"
    sh "$top/tests/lib/release.sh" "$bin" "$1" >"$T/build.txt" 2>&1 || fail "build $1: $(tail -n 20 "$T/build.txt")"
    release_bin=$bin/released/$1 its_level=$(sed -n "s/^$1 //p" "$top/tests/data/releases")
    present=$PATH released=$release_bin/fs/fuse:$release_bin:$release_bin/cluster/ctl:$PATH
}
need_last_release() { need_release "$(releases_from 1 | tail -n 1)"; }
# It changes the format of the hello in place, so the length must stay.
pretend_older() {
    LC_ALL=C sed "s/ levels=%u-%u/ levels=%u-$(printf %-2s $((its_level - 1)))/" "$1" >"$2" && chmod +x "$2" &&
        ! cmp -s "$1" "$2" || fail "change the hello of $1"
}
releases_from() { sh "$top/tests/lib/release.sh" --list "$1" | grep . || fail "no release has level $1" >&2; }

is_mounted() { grep -q " $1 fuse.raftfs " /proc/self/mounts; }
# Looks, and asks whether the kernel answers that by itself now, for a while.
is_kept() { # FILE...
    for file in "$@"; do
        stat "$file" >/dev/null && [ "$(getfattr -n raftfs.kept --only-values "$file" 2>/dev/null)" = 1 ] || return 1
    done
}

unmount() {
    if [ "$(id -u)" = 0 ]; then umount "$1"; else fusermount3 -u "$1"; fi || return 1
    ! is_mounted "$1"
}

# Repair would hide a page that the product itself has spoilt.
found_damage() { grep -sE 'page-(repaired|lost) ' "$T"/*.log "$T/store/n1.log" "$T/small/store/n1.log" | grep .; }
expect_damage() { damages=yes; }

# A restart would hide a crash.
# shellcheck disable=SC2086 # a list
logged_restarts() { printf '%s\n' "$T"/*.log $mount_logs | sort -u | xargs -d '\n' grep -as 'serving process restarted'; }
expect_restart() { echo >>"$T/.restarts"; }
expected_restarts() { cat "$T/.restarts" 2>/dev/null | wc -l; }

# The number of a process that ends early is soon reused, perhaps by another test. Its start time tells them apart.
start_time() { awk '{ sub(/.*\) /, ""); print $20 }' "/proc/$1/stat" 2>/dev/null; }
kill_at_end() {
    for process; do to_kill="$to_kill $process:$(start_time "$process")"; done
}

cleanup() {
    status=$?
    trap '' INT TERM
    cd / || :
    [ $status -eq 0 ] && [ -s "$T/.failed" ] && status=1 && cat "$T/.failed"
    if [ $status -eq 0 ] && [ -z "$damages" ] && found_damage; then
        echo "FAILED: a node has found a bad page, and the test has damaged none"
        status=1
    fi
    if [ "$(logged_restarts | wc -l)" -gt "$(expected_restarts)" ]; then
        logged_restarts | tail -n 5
        echo "FAILED: a mount was restarted more often than the $(expected_restarts) times that the test asked for"
        status=1
    fi
    # A mount whose cluster is gone cannot be unmounted in order: end the daemons first.
    for process in $to_kill; do
        [ "$(start_time "${process%:*}")" != "${process#*:}" ] || kill -KILL "${process%:*}"
    done 2>/dev/null
    for pid in $(pgrep -f -- "$T/" 2>/dev/null); do
        [ "$pid" = $$ ] || kill -KILL "$pid" 2>/dev/null
    done
    for m in $mounts; do
        is_mounted "$m" && { umount -l "$m" || fusermount3 -uz "$m"; } 2>/dev/null
    done
    # Those whose names have blanks; the table has them as printf writes them.
    grep -o " $T/[^ ]*\\\\[^ ]* fuse" /proc/self/mounts | while read -r m _; do
        umount -l "$(printf %b "$m")"
    done 2>/dev/null
    for m in $tmpfs; do umount -l "$m"; done 2>/dev/null
    for ns in $namespaces; do ip netns del "$ns"; done 2>/dev/null
    find /tmp -maxdepth 1 -name 'raftfs-port.*' -lname "$T" -delete 2>/dev/null
    if [ $status -ne 0 ] && [ $status -ne 77 ]; then
        echo "replay: RAFTFS_SEED=$RAFTFS_SEED sh $0"
        for log in "$T"/*.log "$T"/*/*.log; do
            [ -s "$log" ] && { echo "== $log"; tail -n 25 "$log"; }
        done
    fi
    [ "${KEEP:-}" = 1 ] && [ $status -ne 0 ] && echo "kept: $T" && exit $status
    rm -rf "$T" 2>/dev/null
    exit $status
}
trap cleanup EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

# How a test waits. A poll can take 50 ms of processor time, so after four seconds the pause
# grows from 0.1 s to 0.4 s. It gives up by the number of polls: a machine on which they are slow gets more time.
wait_for() {
    polls_max=$(($1 * 10)) polls=0
    [ "$1" -le 4 ] || polls_max=$((20 + $1 * 5))
    shift
    while ! "$@" >/dev/null 2>&1; do
        polls=$((polls + 1))
        [ $polls -lt $polls_max ] || {
            echo "never became true: $*" >&2
            return 1
        }
        sleep 0.$((polls < 40 ? 1 : polls < 55 ? 2 : 4))
    done
}

expect_fail() {
    cmd=
    while [ "$1" != -- ]; do
        cmd="$cmd '$1'"
        shift
    done
    if eval "$cmd" >"$T/.out" 2>"$T/.err"; then
        fail "succeeded, but should have failed:$cmd"
    fi
    grep -qF -- "$2" "$T/.err" || {
        echo "stderr was:"
        cat "$T/.err"
        fail "$cmd: stderr does not say: $2"
    }
}
same() { [ "$1" = "$2" ] || fail "$3: '$1' is not '$2'"; }

programs_for_all() {
    mkdir "$1" && cp "$bin/fs/fuse/raftfs" "$bin/raftfsd" "$bin/mr/raftfs-task" "$1" || fail "copy programs"
}
has_writeback() {
    case ${RAFTFS_WRITEBACK:-} in
    '') return 1 ;;
    all) ;;
    first) case "$mounts " in " $(realpath -s "$1") "*) ;; *) return 1 ;; esac ;;
    *) fail "RAFTFS_WRITEBACK is '$RAFTFS_WRITEBACK', not all or first" ;;
    esac
}
# Runs raftfs OPTIONS DIR.
mount_with() { # DIR OPTIONS...
    need_fuse
    dir=$1
    shift
    mkdir -p "$dir"
    mounts="$mounts $(realpath "$dir")"
    case "$*" in
    *sync* | *guest-of-all*) ;; # raftfs refuses the option with these
    *) ! has_writeback "$dir" || set -- -o writeback "$@" ;;
    esac
    case "$*" in
    *log=*) ;;
    *data=*) mount_logs="$mount_logs $(echo "$*" | sed 's/.*data=\([^, ]*\).*/\1/')/raftfs.log" ;;
    *) set -- -o log="$T/mounts.log" "$@" ;; # instead of syslog
    esac
    raftfs "$@" "$dir"
}
mount_pid() { pgrep -n -f -- "^raftfs .*$T/.* $1\$"; }
server_of() { pgrep -n -x -P "$1" raftfs-server || echo "$1"; }
server_pid() (pid=$(mount_pid "$1") && server_of "$pid")
embedded_mount() {
    dir=$1
    shift
    mount_with "$dir" -o data="$T/store" "$@"
}
# umount(8) waits for the store only through an installed helper.
embedded_unmount() { # DIR [STORE]
    unmount "$1" && wait_for 30 store_has_ended "${2:-store}"
}
store_has_ended() { ! pgrep -f -- "(data=|raftfsd -c )$T/$1([/, ]|\$)"; }

# A new cluster begins at the oldest level.
await_level() {
    $(ns_exec c) raftfsctl -c "$T/$1/admin.conf" health --wait=60s >"$T/.level" 2>&1 || fail "health --wait: $(cat "$T/.level")"
}
shards_have_arrived() { ctl status --json | jq -e '.config > 0 and .shards_moving == 0'; }
await_shards() { wait_for 90 shards_have_arrived || fail "the groups get no shards: $(ctl status)"; }

tmpfs_mount() {
    [ "$(id -u)" = 0 ] || skip "run as root, to mount a small tmpfs"
    mkdir -p "$1"
    mount -t tmpfs -o "size=$2,mode=700" tmpfs "$1" 2>/dev/null || skip "cannot mount a tmpfs"
    tmpfs="$tmpfs $(realpath "$1")"
}
# XFS and btrfs have a minimum size, so a file that DIR does not show takes what is too much. $disk_options are
# further options of the mount.
loop_mount() {
    [ "$(id -u)" = 0 ] || skip "run as root, to mount a loop device"
    command -v "mkfs.$3" >/dev/null || skip "no mkfs.$3"
    whole=$(mktemp -d "$T/loop.XXXXXX") && truncate -s $(($2 + $2 / 10 + 400))M "$whole.img" || fail "make an image"
    case $3 in
    ext4) mkfs.ext4 -q -m 0 -T default "$whole.img" ;;
    *) "mkfs.$3" -q "$whole.img" ;;
    esac >/dev/null || fail "mkfs.$3"
    mount -o "loop${disk_options:+,$disk_options}" "$whole.img" "$whole" 2>/dev/null || skip "cannot mount $3 on a loop device"
    mkdir -p "$1"
    tmpfs="$tmpfs $(realpath "$1") $whole"
    fallocate -l $(($(df -m --output=avail "$whole" | tail -n 1) - $2))M "$whole/padding" && sync -f "$whole" &&
        mkdir -m 700 "$whole/shown" && mount --bind "$whole/shown" "$1" || fail "prepare $1"
}
disk_mount() {
    if [ "${RAFTFS_FS:-tmpfs}" = tmpfs ]; then tmpfs_mount "$1" "$2m"; else loop_mount "$1" "$2" "$RAFTFS_FS"; fi
}

# A free port, or the first of N in a row, below those that the kernel gives to outgoing connections:
# one of them could have it while its node is down.
port_is_free() { ! grep -qi ":$(printf %04X "$1") " /proc/net/tcp /proc/net/tcp6 2>/dev/null; }
# A link in /tmp keeps other tests off the port until this one ends: it is unused before its node starts, too.
reserve_port() { port_is_free "$1" && ln -sT "$T" "/tmp/raftfs-port.$1" 2>/dev/null; }
free_port() {
    while :; do
        port=$(shuf -i 10000-30000 -n 1)
        for p in $(seq "$port" $((port + ${1:-1} - 1))); do reserve_port "$p" || continue 2; done
        break
    done
    echo "$port"
}

cluster_start() {
    size=$1
    # shellcheck disable=SC2086
    raftfsctl init "$T/cluster" --nodes "$size" --port "$(free_port "$size")" ${groups:+--groups $groups} \
        >"$T/init.log" || fail "raftfsctl init"
    nodes_start "$size"
    [ -z "${RAFTFS_JOB_ACCESS:-}" ] || wait_for 20 ctl set job-access "$RAFTFS_JOB_ACCESS" || fail "set job-access"
}
nodes_start() {
    size=$1
    for i in $(seq "$size"); do node_start "$i"; done
    wait_for 20 ctl status || fail "the cluster has no leader"
    for i in $(seq "$size"); do
        wait_for 20 met_again "$i" $((size - 1)) || fail "n$i is not met by all others"
    done
}
# What to put before a command so that it runs where X (n1 .., c) lives.
ns_exec() { [ -z "$namespaces" ] || echo "ip netns exec $net_tag.$1"; }
ctl() { $(ns_exec c) raftfsctl -c "$T/cluster/admin.conf" "$@"; }
# Lets the commands of jobs read and write these paths, such as $T, and no others. They must exist when a task starts.
jobs_may_use() { ctl set job-access "$(printf '%s:rw ' "$@")" >/dev/null || fail "raftfsctl set job-access"; }
slow_disk_finding='^n[0-9]*: its disk takes .* ms for a '
health() (
    report=$(ctl health)
    status=$?
    if echo "$report" | grep -q "$slow_disk_finding"; then
        report=$(ctl health --json | jq -r '(.findings | map(select(.kind != "slow-disk"))) as $rest |
            (if all($rest[]; .health == "well") then "well" else .health end), $rest[].text')
        case $report in well*) status=0 ;; degraded*) status=1 ;; *) status=2 ;; esac
    fi
    printf '%s\n' "$report"
    exit $status
)
says_well() { awk -v slow="$slow_disk_finding" 'NR == 1 { ok = $0 == "well"; next } { ok = $0 ~ slow; if (!ok) exit } END { exit !ok }' "$1"; }
sessions_known() { ctl status --json | jq -e '.groups[0].sessions | select(. > 0)' >sessions; } # 0: no answer
sessions() { wait_for 30 sessions_known && cat sessions; }
keep_going() {
    [ "${RAFTFS_TIER:-}" = long ] || sleep "${2:-0.1}"
    [ ! -e "$1" ]
}
put_until_stop() {
    : >acknowledged
    n=0
    while keep_going stop; do
        n=$((n + 1))
        ctl --timeout 20 put "9:k$n" "value-$n" || return 1
        echo "$n" >>acknowledged
    done
}
node_start() {
    $(ns_exec "n$1") raftfsd -c "$T/cluster/n$1.conf" >>"$T/n$1.log" 2>&1 &
    eval "pid_$1=$!"
    nodes="$nodes $!"
    kill_at_end $!
}
node_pid() { eval "echo \$pid_$1"; }
node_kill() {
    kill "-${2:-KILL}" "$(node_pid "$1")" || fail "no node n$1 to kill"
    [ "${2:-KILL}" = KILL ] && wait "$(node_pid "$1")" 2>/dev/null
    return 0
}
# SIGTERM, and it ends as it should.
node_end() {
    node_kill "$1" TERM
    wait "$(node_pid "$1")" || fail "n$1 ended with status $?"
}
node_come() {
    new=$1
    shift
    ctl node "$@" >"come$new.log" 2>&1 &
    come=$!
    wait_for 30 [ -e "$T/cluster/n$new.conf" ] || fail "no n$new.conf"
    node_start "$new"
    wait $come || { cat "come$new.log"; fail "raftfsctl node $*"; }
}
leader_or_fail() { ctl status --json | jq -er '.groups[0].leader | select(. > 0)'; }
leader_is_known() { leader_or_fail >"$T/.leader"; }
leader() {
    wait_for 20 leader_is_known || fail "no leader"
    cat "$T/.leader"
}
# How often other nodes have met node I, since the test began. A majority may hang on a link that the
# leader does not see: between its followers.
times_met() { cat "$T"/n*.log | grep -c "link node=$1 "; }
met_again() { [ "$(times_met "$1")" -ge "$2" ]; }
# Starts node I and waits until all others have met it.
node_start_and_meet() {
    met=$(($(times_met "$1") + size - 1))
    node_start "$1"
    wait_for 20 met_again "$1" "$met" || fail "n$1 is not met by all others"
}
is_guest() { case " ${RAFTFS_GUESTS:-} " in *" ${1##*/} "*) ;; *) false ;; esac; }
majority_without() {
    spared=$(sed -n 's/.*served by=n\([1-3]\).*/\1/p' "$1" | tail -n 1)
    seq 3 | grep -vx "${spared:-3}"
}
cluster_mount() {
    dir=$1
    shift
    mount_as=client
    if is_guest "$dir"; then
        mount_as=guest-of-all
        [ -e "$T/cluster/$mount_as.conf" ] || ctl cert add $mount_as --subtree / >/dev/null || return 1
    fi
    mount_with "$dir" -o conf="$T/cluster/$mount_as.conf" "$@"
}
guest_mount() {
    need_fuse
    name=$1
    shift
    mkdir -p "$name" && mounts="$mounts $T/$name"
    raftfs -o log="$T/mounts.log" -o conf="$T/cluster/$name.conf" "$@" "$name"
}
